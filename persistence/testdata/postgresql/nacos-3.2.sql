-- The columns, defaults and keys of pg-schema.sql of Nacos 3.2, without the tables for AI. No Nacos wrote the rows.
CREATE TABLE config_info (
  id bigserial PRIMARY KEY,
  data_id varchar(255) NOT NULL, group_id varchar(255), tenant_id varchar(128) NOT NULL DEFAULT '', app_name varchar(128), content text NOT NULL, md5 varchar(32),
  gmt_create timestamp(6) NOT NULL DEFAULT CURRENT_TIMESTAMP, gmt_modified timestamp(6) NOT NULL DEFAULT CURRENT_TIMESTAMP, src_user text, src_ip varchar(20),
  c_desc varchar(256), c_use varchar(64), effect varchar(64), type varchar(64), c_schema text, encrypted_data_key text NOT NULL,
  UNIQUE (data_id, group_id, tenant_id)
);
CREATE TABLE config_info_gray (
  id bigserial PRIMARY KEY,
  data_id varchar(255) NOT NULL, group_id varchar(128) NOT NULL, tenant_id varchar(128) NOT NULL DEFAULT '', app_name varchar(128), content text NOT NULL, md5 varchar(32),
  gmt_create timestamp(3) NOT NULL DEFAULT CURRENT_TIMESTAMP, gmt_modified timestamp(3) NOT NULL DEFAULT CURRENT_TIMESTAMP, src_user text, src_ip varchar(100),
  gray_name varchar(128) NOT NULL, gray_rule text NOT NULL, encrypted_data_key varchar(256) NOT NULL DEFAULT '',
  UNIQUE (data_id, group_id, tenant_id, gray_name)
);
CREATE TABLE his_config_info (
  nid bigserial PRIMARY KEY, id bigint NOT NULL,
  data_id varchar(255) NOT NULL, group_id varchar(128) NOT NULL, tenant_id varchar(128) NOT NULL DEFAULT '', app_name varchar(128), content text NOT NULL, md5 varchar(32),
  gmt_create timestamp(6) NOT NULL DEFAULT CURRENT_TIMESTAMP, gmt_modified timestamp(6) NOT NULL DEFAULT CURRENT_TIMESTAMP, src_user text, src_ip varchar(20),
  op_type char(10), encrypted_data_key text NOT NULL, publish_type varchar(50) DEFAULT 'formal', gray_name varchar(50), ext_info text
);
CREATE TABLE config_tags_relation (
  nid bigserial PRIMARY KEY, id bigint NOT NULL, tag_name varchar(128) NOT NULL, tag_type varchar(64),
  data_id varchar(255) NOT NULL, group_id varchar(128) NOT NULL, tenant_id varchar(128) NOT NULL DEFAULT '', UNIQUE (id, tag_name, tag_type)
);
CREATE TABLE group_capacity (
  id bigserial PRIMARY KEY, group_id varchar(128) NOT NULL UNIQUE, quota int NOT NULL, usage int NOT NULL, max_size int NOT NULL,
  max_aggr_count int NOT NULL, max_aggr_size int NOT NULL, max_history_count int NOT NULL DEFAULT 0,
  gmt_create timestamp(6) NOT NULL DEFAULT CURRENT_TIMESTAMP, gmt_modified timestamp(6) NOT NULL DEFAULT CURRENT_TIMESTAMP
);
CREATE TABLE tenant_capacity (
  id bigserial PRIMARY KEY, tenant_id varchar(128) NOT NULL UNIQUE, quota int NOT NULL, usage int NOT NULL, max_size int NOT NULL,
  max_aggr_count int NOT NULL, max_aggr_size int NOT NULL, max_history_count int NOT NULL DEFAULT 0,
  gmt_create timestamp(6) NOT NULL DEFAULT CURRENT_TIMESTAMP, gmt_modified timestamp(6) NOT NULL DEFAULT CURRENT_TIMESTAMP
);
CREATE TABLE tenant_info (
  id bigserial PRIMARY KEY, kp varchar(128) NOT NULL, tenant_id varchar(128), tenant_name varchar(128), tenant_desc varchar(256), create_source varchar(32),
  gmt_create timestamp(6) NOT NULL DEFAULT CURRENT_TIMESTAMP, gmt_modified timestamp(6) NOT NULL DEFAULT CURRENT_TIMESTAMP, UNIQUE (kp, tenant_id)
);
CREATE TABLE users (username varchar(50) NOT NULL, password varchar(500) NOT NULL, enabled boolean NOT NULL);
CREATE TABLE roles (username varchar(50) NOT NULL, role varchar(50) NOT NULL, UNIQUE (username, role));
CREATE TABLE permissions (role varchar(50) NOT NULL, resource varchar(512) NOT NULL, action varchar(8) NOT NULL, UNIQUE (role, resource, action));
CREATE TABLE ai_resource (id bigserial PRIMARY KEY, type varchar(32) NOT NULL);

-- Rows with their ids, as a tool copies them: the sequences stay at 1.
INSERT INTO config_info (id, data_id, group_id, tenant_id, content, md5, encrypted_data_key, gmt_create, gmt_modified)
  VALUES (1, 'theirs', 'G', 'public', '旧', md5('旧'), '', '2026-03-04 13:06:07.891234', '2026-03-04 13:06:07.891234');
INSERT INTO config_tags_relation (nid, id, tag_name, data_id, group_id, tenant_id) VALUES (1, 1, 'b', 'theirs', 'G', 'public'), (2, 1, 'a', 'theirs', 'G', 'public');
INSERT INTO his_config_info (nid, id, data_id, group_id, tenant_id, content, md5, encrypted_data_key, op_type, gmt_create, gmt_modified)
  VALUES (5000000, 0, 'theirs', 'G', 'public', '旧', md5('旧'), '', 'I', '2026-03-04 13:06:07.891234', '2026-03-04 13:06:07.891234');
INSERT INTO tenant_info (id, kp, tenant_id, tenant_name, gmt_create, gmt_modified) VALUES (1, '1', 'old', 'Old', '2026-03-04 13:06:07.891234', '2026-03-04 13:06:07.891234');
INSERT INTO users VALUES ('theirs', 'hash', TRUE);
