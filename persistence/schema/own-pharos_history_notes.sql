-- The ext_info of each history row that has a note, if his_config_info lacks that column. The row's
-- creation time is part of the key, because IDs are used again after a dump is restored.
CREATE TABLE IF NOT EXISTS pharos_history_notes (
  history_nid bigint NOT NULL,
  history_created datetime NOT NULL,
  info mediumtext NOT NULL,
  PRIMARY KEY (history_nid, history_created)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
