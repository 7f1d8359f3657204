-- The columns, defaults and keys of nacos-pg.sql of the plugin for Nacos 2.2. No Nacos wrote the rows.
CREATE TABLE config_info (
  id bigserial PRIMARY KEY,
  data_id varchar(255) NOT NULL, group_id varchar(255), tenant_id varchar(128), app_name varchar(128), content text NOT NULL, md5 varchar(32),
  gmt_create timestamp(6) NOT NULL, gmt_modified timestamp(6) NOT NULL, src_user text, src_ip varchar(20),
  c_desc varchar(256), c_use varchar(64), effect varchar(64), type varchar(64), c_schema text, encrypted_data_key text NOT NULL,
  UNIQUE (data_id, group_id, tenant_id)
);
CREATE TABLE config_info_beta (
  id bigserial PRIMARY KEY,
  data_id varchar(255) NOT NULL, group_id varchar(128) NOT NULL, tenant_id varchar(128), app_name varchar(128), content text NOT NULL, md5 varchar(32),
  gmt_create timestamp(6) NOT NULL, gmt_modified timestamp(6) NOT NULL, src_user text, src_ip varchar(20),
  beta_ips varchar(1024), encrypted_data_key text NOT NULL, UNIQUE (data_id, group_id, tenant_id)
);
CREATE TABLE config_info_tag (
  id bigserial PRIMARY KEY,
  data_id varchar(255) NOT NULL, group_id varchar(128) NOT NULL, tenant_id varchar(128), app_name varchar(128), content text NOT NULL, md5 varchar(32),
  gmt_create timestamp(6) NOT NULL, gmt_modified timestamp(6) NOT NULL, src_user text, src_ip varchar(20),
  tag_id varchar(128) NOT NULL, UNIQUE (data_id, group_id, tenant_id, tag_id)
);
CREATE TABLE config_info_aggr (
  id bigserial PRIMARY KEY, data_id varchar(255) NOT NULL, group_id varchar(255) NOT NULL, tenant_id varchar(128), datum_id varchar(255) NOT NULL,
  app_name varchar(128), content text NOT NULL, gmt_modified timestamp(6) NOT NULL, UNIQUE (data_id, group_id, tenant_id, datum_id)
);
CREATE TABLE his_config_info (
  nid bigserial PRIMARY KEY, id bigint NOT NULL,
  data_id varchar(255) NOT NULL, group_id varchar(128) NOT NULL, tenant_id varchar(128), app_name varchar(128), content text NOT NULL, md5 varchar(32),
  gmt_create timestamp(6) NOT NULL, gmt_modified timestamp(6) NOT NULL, src_user text, src_ip varchar(20),
  op_type char(10), encrypted_data_key text NOT NULL
);
CREATE TABLE config_tags_relation (
  nid bigserial PRIMARY KEY, id bigserial, tag_name varchar(128) NOT NULL, tag_type varchar(64),
  data_id varchar(255) NOT NULL, group_id varchar(128) NOT NULL, tenant_id varchar(128), UNIQUE (id, tag_name, tag_type)
);
CREATE TABLE group_capacity (
  id bigserial PRIMARY KEY, group_id varchar(128) NOT NULL UNIQUE, quota int NOT NULL, usage int NOT NULL, max_size int NOT NULL,
  max_aggr_count int NOT NULL, max_aggr_size int NOT NULL, max_history_count int NOT NULL,
  gmt_create timestamp(6) NOT NULL, gmt_modified timestamp(6) NOT NULL
);
CREATE TABLE tenant_capacity (
  id bigserial PRIMARY KEY, tenant_id varchar(128) NOT NULL UNIQUE, quota int NOT NULL, usage int NOT NULL, max_size int NOT NULL,
  max_aggr_count int NOT NULL, max_aggr_size int NOT NULL, max_history_count int NOT NULL,
  gmt_create timestamp(6) NOT NULL, gmt_modified timestamp(6) NOT NULL
);
CREATE TABLE tenant_info (
  id bigserial PRIMARY KEY, kp varchar(128) NOT NULL, tenant_id varchar(128), tenant_name varchar(128), tenant_desc varchar(256), create_source varchar(32),
  gmt_create bigint NOT NULL, gmt_modified bigint NOT NULL, UNIQUE (kp, tenant_id)
);
CREATE TABLE users (username varchar(50) NOT NULL, password varchar(500) NOT NULL, enabled boolean NOT NULL);
CREATE TABLE roles (username varchar(50) NOT NULL, role varchar(50) NOT NULL, UNIQUE (username, role));
CREATE TABLE permissions (role varchar(50) NOT NULL, resource varchar(512) NOT NULL, action varchar(8) NOT NULL, UNIQUE (role, resource, action));

-- Rows with their ids, as a tool copies them: the sequences stay at 1.
INSERT INTO config_info (id, data_id, group_id, tenant_id, content, md5, encrypted_data_key, gmt_create, gmt_modified)
  VALUES (1, 'theirs', 'G', '', '旧', md5('旧'), '', '2026-03-04 13:06:07.891234', '2026-03-04 13:06:07.891234');
INSERT INTO config_tags_relation (nid, id, tag_name, data_id, group_id, tenant_id) VALUES (1, 1, 'b', 'theirs', 'G', ''), (2, 1, 'a', 'theirs', 'G', '');
INSERT INTO his_config_info (nid, id, data_id, group_id, tenant_id, content, md5, encrypted_data_key, op_type, gmt_create, gmt_modified)
  VALUES (5000000, 0, 'theirs', 'G', '', '旧', md5('旧'), '', 'I', '2026-03-04 13:06:07.891234', '2026-03-04 13:06:07.891234');
INSERT INTO tenant_info (id, kp, tenant_id, tenant_name, gmt_create, gmt_modified) VALUES (1, '1', 'old', 'Old', 1772600767891, 1772600767891);
INSERT INTO users VALUES ('theirs', 'hash', TRUE);
