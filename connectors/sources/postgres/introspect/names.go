package introspect

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// tableName is the name of a table as the catalogs have it. The zero value names no table.
type tableName struct {
	Schema string `json:"schema"` // "" if the search path decides
	Table  string `json:"table"`
}

// parseName reads a name as SQL does: Sales."Big Orders" is the table Big Orders in the schema sales.
func parseName(text string) tableName {
	switch parts := identifiers(text, '.'); {
	case len(parts) == 1:
		return tableName{Table: parts[0]}
	case len(parts) == 2 && parts[0] != "":
		return tableName{Schema: parts[0], Table: parts[1]}
	}
	return tableName{}
}

// identifiers splits a list of identifiers, removes their quotes, and folds what is not quoted to lower case. It
// returns nil if a quote is not closed, or if the text has a zero byte, which Postgres does not accept.
func identifiers(text string, separator byte) (all []string) {
	if strings.Contains(text, "\x00") {
		return nil
	}
	var name []byte
	quoted, kept := false, 0 // kept is the length of name without the spaces at its end that are not quoted
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"' && quoted && i+1 < len(text) && text[i+1] == '"':
			name, kept, i = append(name, c), len(name)+1, i+1
		case c == '"':
			quoted = !quoted
		case quoted:
			name, kept = append(name, c), len(name)+1
		case c == separator:
			all, name, kept = append(all, string(name[:kept])), nil, 0
		case c == ' ':
			if len(name) > 0 {
				name = append(name, c)
			}
		case c >= 'A' && c <= 'Z':
			name, kept = append(name, c+'a'-'A'), len(name)+1
		default:
			name, kept = append(name, c), len(name)+1
		}
	}
	if quoted {
		return nil
	}
	return append(all, string(name[:kept]))
}

// searchPathSQL returns the search path that the user has by default. If the session has changed it with SET, that is
// the value for RESET. If it has replaced it when it connected, the settings of the role and the database remain.
const searchPathSQL = `
SELECT to_json(coalesce(nullif(reset_val, 'pg_catalog'), (
  SELECT substr(c, length('search_path=') + 1) FROM pg_db_role_setting, unnest(setconfig) c
  WHERE c LIKE 'search\_path=%' AND setrole IN (0, (SELECT oid FROM pg_roles WHERE rolname = session_user))
  AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
  ORDER BY setrole = 0, setdatabase = 0 LIMIT 1
), boot_val)) FROM pg_settings WHERE name = 'search_path'`

// searchPath returns the schemas in which a name without a schema is looked up. One of them may be "$user".
func searchPath(ctx context.Context, conn *pgconn.PgConn) ([]string, error) {
	var setting string
	err := queryJSON(ctx, conn, &setting, searchPathSQL)
	return append([]string{}, identifiers(setting, ',')...), err
}
