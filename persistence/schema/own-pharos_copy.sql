-- Whose embedded database pharos_copy_rows has, and how new it is. It has one row at most.
CREATE TABLE IF NOT EXISTS pharos_copy (
  id int NOT NULL,
  store varchar(64) NOT NULL,
  owner varchar(64) NOT NULL,
  log_index bigint NOT NULL,
  version varchar(64) NOT NULL,
  beat varchar(64) NOT NULL,
  PRIMARY KEY (id)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
