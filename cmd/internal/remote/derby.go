package remote

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// readCSV reads a Derby export file that has the given number of columns.
func readCSV(name string, columns int) ([][]string, error) {
	if info, err := os.Stat(name); err == nil && info.Size() > maxExportBytes {
		return nil, errExportTooLarge
	}
	b, err := os.ReadFile(name) //nolint:gosec // the user supplies the path
	if err != nil || !utf8.Valid(b) {
		return nil, cmp.Or(err, errors.New("file is not valid UTF-8; export it again as UTF-8"))
	}
	// csv.Reader drops a CR before an LF, which would alter config content. Temporarily replace
	// quoted CRs with 0xff, which never occurs in UTF-8.
	quoted := false
	for i, c := range b {
		if c == '"' {
			quoted = !quoted
		}
		if quoted && c == '\r' {
			b[i] = 0xff
		}
	}
	r := csv.NewReader(strings.NewReader(string(b)))
	r.FieldsPerRecord = columns
	rows, err := r.ReadAll()
	for _, row := range rows {
		for i := range row {
			row[i] = strings.ReplaceAll(row[i], "\xff", "\r")
		}
	}
	return rows, err
}

// tableRow maps column names to values.
type tableRow map[string]string

func (r tableRow) key() transfer.Key {
	return transfer.Key{Kind: transfer.Config, Namespace: config.Namespace(r["tenant_id"]), Group: r["group_id"], Name: r["data_id"]}
}

func (r tableRow) orNil(column string) *string {
	if r[column] == "" {
		return nil
	}
	return new(r[column])
}

// readDerby reads the Derby tables exported to dir. Their columns differ between Nacos versions, so
// columns.csv lists them.
func (e *export) readDerby(dir string) error {
	described, err := readCSV(filepath.Join(dir, "columns.csv"), 2)
	columns := map[string][]string{}
	for _, c := range described {
		columns[strings.ToLower(c[0])] = append(columns[strings.ToLower(c[0])], strings.ToLower(c[1]))
	}
	if err != nil || columns["config_info"] == nil {
		return fmt.Errorf("columns.csv: %w", cmp.Or(err, errors.New("the columns of the Nacos table config_info are missing")))
	}
	grays := "config_info_gray"
	if columns[grays] == nil {
		grays = "config_info_beta config_info_tag"
	}
	for table := range strings.FieldsSeq("tenant_info config_info config_tags_relation his_config_info users roles permissions " + grays) {
		if err := e.readTable(dir, table, columns[table]); err != nil {
			return fmt.Errorf("%s.csv: %w", table, err)
		}
	}
	for _, versions := range e.history {
		slices.SortFunc(versions, func(a, b *transfer.Version) int { return cmp.Compare(b.NID, a.NID) })
	}
	return nil
}

func (e *export) readTable(dir, table string, columns []string) error {
	rows, err := readCSV(filepath.Join(dir, table+".csv"), len(columns))
	for _, values := range rows {
		r := tableRow{}
		for i, name := range columns {
			r[name] = values[i]
		}
		if err := e.addRow(table, r); err != nil {
			return fmt.Errorf("%s: %w", r.key(), err)
		}
	}
	return err
}

// addRow adds a row of the named table to the export.
func (e *export) addRow(table string, r tableRow) error {
	// k and v start as the key and the record of a config. The other kinds of rows extend or replace them.
	k := r.key()
	v := transfer.Record{"content": r["content"], "encryptedDataKey": r["encrypted_data_key"]}
	switch table {
	case "tenant_info":
		k = k.As(transfer.Namespace, "")
		v = transfer.Record{"namespaceName": r["tenant_name"], "namespaceDesc": r["tenant_desc"]}
	case "config_info":
		v["type"] = r["type"]
		v["appName"] = r["app_name"]
		v["desc"] = r["c_desc"]
		v["use"] = r["c_use"]
		v["effect"] = r["effect"]
		v["schema"] = r["c_schema"]
		if r["md5"] != "" && !strings.EqualFold(r["md5"], v.MD5()) {
			return errors.New("content does not match its MD5; export the table again, or if the row was edited with SQL, clear its md5 field in the file")
		} else if twin := e.records[k]; twin != nil && twin.MD5() != v.MD5() {
			return errors.New(`config exists with different content in namespaces "" and "public"; delete one of the two copies`)
		}
	case "config_tags_relation":
		if c := e.records[k]; c != nil && !slices.Contains(strings.Split(c["config_tags"], ","), r["tag_name"]) {
			c["config_tags"] = strings.TrimPrefix(c["config_tags"]+","+r["tag_name"], ",")
		}
		return nil
	case "his_config_info":
		nid, errID := strconv.ParseInt(r["nid"], 10, 64)
		at, err := parseTime(r["gmt_modified"])
		e.history[k] = append(e.history[k], &transfer.Version{
			NID: nid, Content: r["content"], EncryptedDataKey: r["encrypted_data_key"], AppName: r["app_name"], Op: r["op_type"], PublishType: r["publish_type"],
			SrcIP: r.orNil("src_ip"), SrcUser: r.orNil("src_user"), GrayName: r.orNil("gray_name"), ExtInfo: r.orNil("ext_info"), Modified: at,
		})
		return errors.Join(errID, err)
	case "config_info_gray":
		k = k.As(transfer.Gray, r["gray_name"])
		v["rule"] = r["gray_rule"]
	case "config_info_beta":
		k = k.As(transfer.Gray, persistence.BetaName)
		v["rule"] = persistence.BetaRule(r["beta_ips"]).String()
	case "config_info_tag":
		k = k.As(transfer.Gray, persistence.TagPrefix+r["tag_id"])
		v["rule"] = persistence.TagRule(r["tag_id"]).String()
	default: // users, roles or permissions
		a := account{r["username"], r["password"], r["role"], r["resource"], r["action"]}
		kind := transfer.Kind(strings.TrimSuffix(table, "s")) // the kind is the singular of the table name
		k, v = a.key(kind), a.record(kind)
	}
	e.records[k] = v
	return nil
}
