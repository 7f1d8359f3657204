package mariadb

import (
	"encoding/binary"
	"io"
	"net"
	"strconv"
	"strings"
)

// Rule imitates another product for one connection. It returns the statement to run instead of the
// given one, or a MySQL error number to respond with.
type Rule func(statement string) (replacement string, errorNumber uint16)

// Proxy starts a proxy to s that calls newRule for each connection. It returns the settings that
// make Pharos use a database through the proxy.
func (s *Server) Proxy(name string, newRule func() Rule) map[string]string {
	s.t.Helper()
	l, err := new(net.ListenConfig).Listen(s.t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go s.relay(client, newRule())
		}
	}()
	set := s.Settings(name)
	set["db.url.0"] = strings.Replace(set["db.url.0"], s.cfg.Addr, l.Addr().String(), 1) + "&sslMode=DISABLED"
	return set
}

func (s *Server) relay(client net.Conn, rule Rule) {
	const comQuery, errPacket, sequenceShift = 3, 0xff, 24
	defer func() { _ = client.Close() }()
	backend, err := new(net.Dialer).DialContext(s.t.Context(), "tcp", s.cfg.Addr)
	if err != nil {
		return
	}
	defer func() { _ = backend.Close() }()
	go func() {
		_, _ = io.Copy(client, backend)
		_ = client.Close()
	}()
	for header := uint32(0); binary.Read(client, binary.LittleEndian, &header) == nil; {
		to, sequence, body := backend, header>>sequenceShift, make([]byte, header%(1<<sequenceShift))
		if _, err := io.ReadFull(client, body); err != nil {
			return
		}
		if sequence == 0 && len(body) > 0 && body[0] == comQuery {
			statement, number := rule(string(body[1:]))
			body = append([]byte{comQuery}, statement...)
			if number != 0 {
				to, sequence, body = client, 1, append(binary.LittleEndian.AppendUint16([]byte{errPacket}, number), "#HY000rejected by the proxy"...)
			}
		}
		_, _ = to.Write(append(binary.LittleEndian.AppendUint32(nil, sequence<<sequenceShift|uint32(len(body))), body...)) // the next read fails too
	}
}

// IDBlocks makes the config history of a database take its IDs from blocks, as on TiDB. The returned
// function selects the block of the following rows. It requires the Nacos tables.
func (s *Server) IDBlocks(name string) (use func(block int)) {
	s.t.Helper()
	db := s.DB(name)
	s.exec(db, "CREATE TABLE id_block (id int PRIMARY KEY, base bigint, used bigint); INSERT INTO id_block VALUES (1, 0, 0)")
	s.exec(db, "CREATE TRIGGER id_block BEFORE INSERT ON his_config_info FOR EACH ROW BEGIN "+
		"UPDATE id_block SET used = used + 1; SET NEW.nid = (SELECT base + used FROM id_block); END")
	return func(block int) { s.exec(db, "UPDATE id_block SET base = 30000 * "+strconv.Itoa(block)) }
}

// Reject returns the argument of Proxy for a product that does not support the statements that
// contain one of the fragments.
func Reject(fragments ...string) func() Rule {
	const notSupportedYet = 1235
	return func() Rule {
		return func(statement string) (string, uint16) {
			for _, f := range fragments {
				if strings.Contains(statement, f) {
					return "", notSupportedYet
				}
			}
			return statement, 0
		}
	}
}
