-- Facts about this database itself, such as its identity.
CREATE TABLE IF NOT EXISTS pharos_marks (
  name varchar(128) NOT NULL,
  value varchar(1024) NOT NULL,
  PRIMARY KEY (name)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
