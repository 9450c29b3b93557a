import java.sql.*;
import java.util.*;

/**
 * Write rows as impatient_clients.py does, but with JDBC and with timeouts of 2, 5 and 10 seconds.
 *
 * These clients need no second attempt.
 */
public class ImpatientClients {
    public static void main(String[] arguments) throws Exception {
        List<Thread> clients = new ArrayList<>();
        for (String port : Arrays.copyOfRange(arguments, 1, arguments.length)) {
            String url = "jdbc:postgresql://" + arguments[0] + ":" + port + "/postgres?sslmode=require";
            for (int seconds : new int[] {2, 5, 10}) {
                Statement statement = DriverManager.getConnection(url, "postgres", System.getenv("PGPASSWORD")).createStatement();
                statement.setQueryTimeout(seconds);
                String key = "jdbc-" + port + "-" + seconds + "-" + UUID.randomUUID();
                clients.add(new Thread(() -> write(statement, key)));
            }
        }
        System.out.println("connected");
        System.in.read();
        clients.forEach(Thread::start);
    }

    static void write(Statement statement, String key) {
        try {
            statement.executeUpdate("INSERT INTO written VALUES ('" + key + "')");
            System.out.println(key);
        } catch (SQLException problem) {
            System.err.println(key + ": " + problem.getMessage());
        }
    }
}
