import java.math.BigDecimal;
import java.sql.*;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Checks pgJDBC. The argument is the URL of the server. */
public class Jdbc {
  interface Test {
    void run(Connection c) throws Exception;
  }

  public static void main(String[] args) {
    check(args[0], "pgjdbc_values", Jdbc::values);
    check(args[0], "pgjdbc_fetch_size", Jdbc::fetchSize);
    check(args[0], "pgjdbc_metadata", Jdbc::metadata);
    check(args[0], "pgjdbc_push_query_and_cancel", Jdbc::cancel);
  }

  static void check(String url, String name, Test test) {
    try (var c = DriverManager.getConnection(url)) {
      test.run(c);
      System.out.println("ok " + name);
    } catch (Exception | AssertionError e) {
      System.out.println("FAIL " + name + ": " + e.toString().replace('\n', ' '));
    }
  }

  static void same(Object got, Object want) {
    if (!String.valueOf(got).equals(String.valueOf(want))) throw new AssertionError("got " + got + ", want " + want);
  }

  static List<String> column(ResultSet rows, String... names) throws SQLException {
    var values = new ArrayList<String>();
    while (rows.next()) {
      for (var name : names) values.add(rows.getString(name));
    }
    return values;
  }

  static void values(Connection c) throws Exception {
    var at = Timestamp.from(Instant.parse("2026-12-31T23:59:01.5Z"));
    List<Object> row = List.of("java", true, -1, 9007199254740993L, 0.25, new BigDecimal("1234567890123456789012.50"),
        new byte[] {0, -1}, Date.valueOf("2026-12-31"), Time.valueOf("23:59:01"), at, new int[] {1, 2});
    var insert = c.prepareStatement("INSERT INTO pgvalues VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, MAP('x' := 1))");
    for (int i = 0; i < row.size(); i++) insert.setObject(i + 1, row.get(i));
    insert.addBatch();
    insert.addBatch();
    same(Arrays.toString(insert.executeBatch()), "[1, 1]");

    var query = c.prepareStatement("SELECT * FROM pgvalues WHERE k = ? AND i < ? AND ts = ?");
    for (int round = 0; round < 8; round++) { // the results are binary from the sixth on
      query.setString(1, "java");
      query.setInt(2, round);
      query.setTimestamp(3, at);
      var rows = query.executeQuery();
      same(rows.next(), true);
      for (int i : new int[] {1, 2, 3, 4, 5, 6, 8, 9, 10}) same(rows.getObject(i), row.get(i - 1));
      same(Arrays.toString(rows.getBytes("y")), "[0, -1]");
      same(Arrays.toString((Object[]) rows.getArray("a").getArray()), "[1, 2]");
      same(rows.getObject("m"), "{\"x\":1}");
      same(rows.getMetaData().getColumnTypeName(6) + rows.getMetaData().getScale(6), "numeric2");
    }
  }

  static void fetchSize(Connection c) throws Exception {
    c.setAutoCommit(false);
    var query = c.createStatement();
    query.setFetchSize(64);
    same(column(query.executeQuery("SELECT id FROM pgorders"), "id").size(), 1000);
    c.commit();
    same(c.isValid(60), true);
  }

  static void metadata(Connection c) throws Exception {
    same(List.of(c.getCatalog(), c.getSchema(), c.getTransactionIsolation()), List.of("ksql", "public", Connection.TRANSACTION_READ_COMMITTED));
    var m = c.getMetaData();
    same(column(m.getTables(null, "public", "pg%", new String[] {"TABLE", "VIEW"}), "TABLE_NAME", "TABLE_TYPE"), "[pgorders, TABLE, pgvalues, TABLE]");
    same(column(m.getTables(null, null, null, new String[] {"VIEW", "SYSTEM TABLE"}), "TABLE_NAME"), "[]");
    same(column(m.getColumns("ksql", null, "pgorders", "%"), "COLUMN_NAME", "TYPE_NAME", "ORDINAL_POSITION"), "[id, int8, 1, region, text, 2]");
    same(column(m.getColumns(null, null, "pgvalues", "n"), "COLUMN_SIZE", "DECIMAL_DIGITS"), "[30, 2]");
    same(column(m.getColumns(null, null, "pgvalues", null), "DATA_TYPE").size(), 12);
    same(column(m.getSchemas(), "TABLE_SCHEM"), "[pg_catalog, public]");
    same(column(m.getCatalogs(), "TABLE_CAT"), "[ksql]");
    same(column(m.getPrimaryKeys(null, null, "pgorders"), "COLUMN_NAME"), "[]");
    same(column(m.getImportedKeys(null, null, "pgorders"), "FK_NAME"), "[]");
    same(column(m.getExportedKeys(null, null, "pgorders"), "FK_NAME"), "[]");
    same(column(m.getIndexInfo(null, null, "pgorders", false, true), "INDEX_NAME"), "[]");
    same(column(m.getBestRowIdentifier(null, null, "pgorders", 0, true), "COLUMN_NAME"), "[]");
    same(column(m.getFunctions(null, null, null), "FUNCTION_NAME"), "[]");
    same(column(m.getProcedures(null, null, null), "PROCEDURE_NAME"), "[]");
    same(column(m.getTypeInfo(), "TYPE_NAME").contains("int8"), true);
    same(List.of(m.getMaxColumnNameLength(), m.getMaxTableNameLength(), m.getMaxColumnsInIndex()), "[63, 63, 32]");
    same(List.of(m.getSQLKeywords().split(",")).contains("emit"), true);
    same(m.getDefaultTransactionIsolation(), Connection.TRANSACTION_READ_COMMITTED);
  }

  static void cancel(Connection c) throws Exception {
    c.setAutoCommit(false);
    var query = c.createStatement();
    query.execute("SET 'auto.offset.reset'='earliest'");
    query.setFetchSize(1);
    var rows = query.executeQuery("SELECT id FROM pgorders WHERE id > 998 EMIT CHANGES");
    same(List.of(rows.next(), rows.getInt(1), rows.next(), rows.getInt(1)), "[true, 999, true, 1000]");
    query.setQueryTimeout(1); // which sends a CancelRequest
    try {
      query.executeQuery("SELECT id FROM pgorders WHERE id < 0 EMIT CHANGES");
      throw new AssertionError("the query has ended by itself");
    } catch (SQLException e) {
      same(e.getSQLState(), "57014");
    }
    c.rollback();
    same(column(c.createStatement().executeQuery("SELECT 1 AS one"), "one"), "[1]");
  }
}
