import java.sql.*;
import java.util.Properties;

/** Prepared statements and a cancelled query, with JDBC. Arguments: URL, user, password, and how often to cancel. */
public class Driver {
    public static void main(String[] arguments) throws Exception {
        Properties login = new Properties();
        login.setProperty("user", arguments[1]);
        login.setProperty("password", arguments[2]);
        login.setProperty("prepareThreshold", "1");
        for (int round = 0; round < Integer.parseInt(arguments[3]); round++) {
            try (Connection connection = DriverManager.getConnection(arguments[0], login)) {
                PreparedStatement prepared = connection.prepareStatement("SELECT ? + " + round);
                for (int number = 0; number < 5; number++) {
                    prepared.setInt(1, number);
                    ResultSet result = prepared.executeQuery();
                    result.next();
                    if (result.getInt(1) != number + round) throw new AssertionError("the result of another statement");
                }
                Statement slow = connection.createStatement();
                slow.setQueryTimeout(1);
                try {
                    slow.execute("SELECT pg_sleep(20)");
                } catch (SQLException problem) {
                    System.out.println(problem.getSQLState());
                }
            }
        }
    }
}
