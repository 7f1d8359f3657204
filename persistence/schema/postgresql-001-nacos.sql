-- The tables that Nacos 3.2 has in PostgreSQL for configs, namespaces and accounts: what an empty
-- database gets. Unlike there, users has a key, src_ip takes IPv6, and names sort by their bytes
-- whatever the locale of the database is, as in the embedded one. Nacos lacks the indexes named idx_his_*.
CREATE TABLE IF NOT EXISTS config_info (
  id bigserial PRIMARY KEY,
  data_id varchar(255) COLLATE "C" NOT NULL,
  group_id varchar(255) COLLATE "C",
  tenant_id varchar(128) COLLATE "C" NOT NULL DEFAULT '',
  md5 varchar(32),
  gmt_create timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
  gmt_modified timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
  src_user text,
  src_ip varchar(50),
  app_name varchar(128),
  c_desc varchar(256),
  c_use varchar(64),
  effect varchar(64),
  type varchar(64),
  c_schema text,
  encrypted_data_key text NOT NULL DEFAULT '',
  content text NOT NULL,
  CONSTRAINT uk_configinfo_datagrouptenant UNIQUE (data_id, group_id, tenant_id)
);
CREATE TABLE IF NOT EXISTS config_info_gray (
  id bigserial PRIMARY KEY,
  data_id varchar(255) COLLATE "C" NOT NULL,
  group_id varchar(128) COLLATE "C" NOT NULL,
  tenant_id varchar(128) COLLATE "C" NOT NULL DEFAULT '',
  gray_name varchar(128) COLLATE "C" NOT NULL,
  gray_rule text NOT NULL,
  md5 varchar(32),
  gmt_create timestamp(3) NOT NULL DEFAULT CURRENT_TIMESTAMP,
  gmt_modified timestamp(3) NOT NULL DEFAULT CURRENT_TIMESTAMP,
  src_user text,
  src_ip varchar(100),
  app_name varchar(128),
  encrypted_data_key varchar(256) NOT NULL DEFAULT '',
  content text NOT NULL,
  CONSTRAINT uk_configinfogray_datagrouptenantgray UNIQUE (data_id, group_id, tenant_id, gray_name)
);
CREATE INDEX IF NOT EXISTS idx_gmt_modified_gray ON config_info_gray (gmt_modified);
CREATE TABLE IF NOT EXISTS config_tags_relation (
  nid bigserial PRIMARY KEY,
  id bigint NOT NULL,
  tag_name varchar(128) COLLATE "C" NOT NULL,
  tag_type varchar(64),
  data_id varchar(255) COLLATE "C" NOT NULL,
  group_id varchar(128) COLLATE "C" NOT NULL,
  tenant_id varchar(128) COLLATE "C" NOT NULL DEFAULT '',
  CONSTRAINT uk_configtagrelation_configidtag UNIQUE (id, tag_name, tag_type)
);
CREATE TABLE IF NOT EXISTS his_config_info (
  nid bigserial PRIMARY KEY,
  id bigint NOT NULL,
  data_id varchar(255) COLLATE "C" NOT NULL,
  group_id varchar(128) COLLATE "C" NOT NULL,
  tenant_id varchar(128) COLLATE "C" NOT NULL DEFAULT '',
  md5 varchar(32),
  gmt_create timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
  gmt_modified timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
  src_user text,
  src_ip varchar(50),
  app_name varchar(128),
  op_type char(10),
  encrypted_data_key text NOT NULL DEFAULT '',
  publish_type varchar(50) DEFAULT 'formal',
  gray_name varchar(50) COLLATE "C",
  ext_info text,
  content text NOT NULL
);
CREATE INDEX IF NOT EXISTS idx_did ON his_config_info (data_id);
CREATE INDEX IF NOT EXISTS idx_gmt_modified ON his_config_info (gmt_modified);
CREATE INDEX IF NOT EXISTS idx_his_tenant_id ON his_config_info (tenant_id, nid);
CREATE INDEX IF NOT EXISTS idx_his_op_type ON his_config_info (op_type, nid);
CREATE TABLE IF NOT EXISTS group_capacity (
  id bigserial PRIMARY KEY,
  group_id varchar(128) COLLATE "C" NOT NULL DEFAULT '',
  quota integer NOT NULL DEFAULT 0,
  usage integer NOT NULL DEFAULT 0,
  max_size integer NOT NULL DEFAULT 0,
  max_aggr_count integer NOT NULL DEFAULT 0,
  max_aggr_size integer NOT NULL DEFAULT 0,
  max_history_count integer NOT NULL DEFAULT 0,
  gmt_create timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
  gmt_modified timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
  CONSTRAINT uk_group_id UNIQUE (group_id)
);
CREATE TABLE IF NOT EXISTS tenant_capacity (
  id bigserial PRIMARY KEY,
  tenant_id varchar(128) COLLATE "C" NOT NULL DEFAULT '',
  quota integer NOT NULL DEFAULT 0,
  usage integer NOT NULL DEFAULT 0,
  max_size integer NOT NULL DEFAULT 0,
  max_aggr_count integer NOT NULL DEFAULT 0,
  max_aggr_size integer NOT NULL DEFAULT 0,
  max_history_count integer NOT NULL DEFAULT 0,
  gmt_create timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
  gmt_modified timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
  CONSTRAINT uk_tenant_id UNIQUE (tenant_id)
);
CREATE TABLE IF NOT EXISTS tenant_info (
  id bigserial PRIMARY KEY,
  kp varchar(128) NOT NULL,
  tenant_id varchar(128) COLLATE "C" DEFAULT '',
  tenant_name varchar(128) DEFAULT '',
  tenant_desc varchar(256),
  create_source varchar(32),
  gmt_create timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
  gmt_modified timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
  CONSTRAINT uk_tenant_info_kptenantid UNIQUE (kp, tenant_id)
);
CREATE TABLE IF NOT EXISTS users (
  username varchar(50) COLLATE "C" PRIMARY KEY,
  password varchar(500) NOT NULL,
  enabled boolean NOT NULL
);
CREATE TABLE IF NOT EXISTS roles (
  username varchar(50) COLLATE "C" NOT NULL,
  role varchar(50) COLLATE "C" NOT NULL,
  CONSTRAINT uk_username_role UNIQUE (username, role)
);
CREATE TABLE IF NOT EXISTS permissions (
  role varchar(50) COLLATE "C" NOT NULL,
  resource varchar(512) COLLATE "C" NOT NULL,
  action varchar(8) COLLATE "C" NOT NULL,
  CONSTRAINT uk_role_permission UNIQUE (role, resource, action)
);
