-- What users of the console have set for themselves. The key has a prefix of the name, as
-- the MySQL of an old Nacos may index no more than 767 bytes of a column.
CREATE TABLE IF NOT EXISTS pharos_preferences (
  username varchar(255) NOT NULL,
  name varchar(64) NOT NULL,
  value mediumtext NOT NULL,
  PRIMARY KEY (username(191), name)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
