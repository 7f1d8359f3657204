-- The rows of an embedded database that Nacos has no tables for. A large one is in several parts.
CREATE TABLE IF NOT EXISTS pharos_copy_rows (
  id varchar(32) NOT NULL,
  part int NOT NULL,
  body mediumblob NOT NULL,
  PRIMARY KEY (id, part)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
