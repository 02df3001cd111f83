import java.math.BigDecimal;
import java.sql.*;
import java.util.*;

public class Client {
    public static void main(String[] args) throws SQLException {
        TimeZone.setDefault(TimeZone.getTimeZone("UTC"));
        try (Connection c = DriverManager.getConnection(args[0])) {
            describe(c.getMetaData());
            System.out.println(c.getSchema() + " " + c.isValid(60));
            query(c);
            write(c);
        }
    }

    static void describe(DatabaseMetaData m) throws SQLException {
        System.out.println(m.getDatabaseProductName() + " " + (m.getMaxTableNameLength() >= 63));
        show(m.getCatalogs(), "TABLE_CAT");
        show(m.getSchemas(), "TABLE_SCHEM");
        show(m.getTables(null, null, "%", new String[] {"TABLE", "VIEW", "MATERIALIZED VIEW"}),
            "TABLE_SCHEM", "TABLE_NAME", "TABLE_TYPE", "REMARKS");
        for (String table : List.of("orders", "visits", "totals")) {
            show(m.getColumns(null, null, table, "%"), "ORDINAL_POSITION", "COLUMN_NAME", "DATA_TYPE", "TYPE_NAME",
                "COLUMN_SIZE", "DECIMAL_DIGITS", "IS_NULLABLE", "COLUMN_DEF", "IS_AUTOINCREMENT");
        }
        show(m.getPrimaryKeys(null, "public", "orders"), "KEY_SEQ", "COLUMN_NAME", "PK_NAME");
        show(m.getIndexInfo(null, "public", "orders", false, true), "INDEX_NAME", "NON_UNIQUE", "COLUMN_NAME", "ASC_OR_DESC");
        show(m.getBestRowIdentifier(null, "public", "orders", 0, false), "COLUMN_NAME", "TYPE_NAME");
        show(m.getImportedKeys(null, "public", "orders"), "FK_NAME");
        show(m.getExportedKeys(null, "public", "orders"), "FK_NAME");
        show(m.getProcedures(null, "public", "%"), "PROCEDURE_NAME");
        show(m.getFunctions(null, "public", "%"), "FUNCTION_NAME");
        show(m.getUDTs(null, "public", "%", new int[] {Types.DISTINCT}), "TYPE_NAME");
        System.out.println(m.getTablePrivileges(null, "public", "orders").next() + " " + m.getSQLKeywords().contains("ilike"));
        for (ResultSet types = m.getTypeInfo(); types.next(); ) {
            if (types.getString("TYPE_NAME").equals("numeric")) {
                System.out.println("numeric " + types.getInt("DATA_TYPE"));
            }
        }
    }

    static void query(Connection c) throws SQLException {
        PreparedStatement select = c.prepareStatement("SELECT * FROM orders WHERE amount > ? AND region = ? ORDER BY id");
        select.setBigDecimal(1, BigDecimal.valueOf(5));
        select.setString(2, "north");
        for (int i = 0; i < 7; i++) { // after five executions, the driver prepares the statement and reads binary values
            show(select.executeQuery(), "id", "amount", "at", "tags", "sizes", "detail", "paid");
        }
        ResultSetMetaData columns = select.getMetaData();
        for (int i = 1; i <= columns.getColumnCount(); i++) {
            System.out.println(columns.getColumnName(i) + " " + columns.getColumnTypeName(i) + " " + columns.getPrecision(i));
        }
        c.setAutoCommit(false);
        PreparedStatement insert = c.prepareStatement("INSERT INTO shop.visits (\"Page\", day) VALUES (?, ?)");
        for (String page : List.of("a", "b", "c")) {
            insert.setString(1, page);
            insert.setDate(2, java.sql.Date.valueOf("2026-01-05"));
            insert.addBatch();
        }
        System.out.println(Arrays.toString(insert.executeBatch()));
        c.commit();
        Statement paged = c.createStatement();
        paged.setFetchSize(2);
        show(paged.executeQuery("SELECT * FROM shop.visits ORDER BY 1"), "Page", "day");
    }

    static void write(Connection c) throws SQLException {
        Statement s = c.createStatement();
        PreparedStatement insert = c.prepareStatement("INSERT INTO orders (region, id, amount) VALUES ('west', ?, 1)");
        System.out.println(s.executeUpdate("DELETE FROM orders"));
        c.rollback();
        insert.setInt(1, 4);
        insert.executeUpdate();
        Savepoint savepoint = c.setSavepoint();
        s.executeUpdate("DELETE FROM orders");
        c.rollback(savepoint);
        c.commit();
        c.setAutoCommit(true); // the default, with which a batch is a transaction
        for (int id : List.of(5, 4)) {
            insert.setInt(1, id);
            insert.addBatch();
        }
        try {
            insert.executeBatch();
        } catch (BatchUpdateException e) {
            System.out.println(e.getSQLState());
        }
        show(s.executeQuery("SELECT id FROM orders ORDER BY id"), "id");
    }

    static void show(ResultSet rows, String... columns) throws SQLException {
        System.out.println(String.join(" ", columns));
        while (rows.next()) {
            for (String column : columns) {
                System.out.print("  " + rows.getObject(column));
            }
            System.out.println();
        }
    }
}
