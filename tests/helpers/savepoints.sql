DO $$
BEGIN
  FOR step IN 1..70 LOOP
    BEGIN
      INSERT INTO batch VALUES (step);
    EXCEPTION WHEN unique_violation THEN
      NULL;
    END;
  END LOOP;
  PERFORM pg_sleep(900);
END
$$
