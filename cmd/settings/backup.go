package settings

import "time"

// Backup says where backups are kept and when they are made.
type Backup struct {
	Target   string        // pharos.backup.target; "" is backups in the data directory
	Interval time.Duration // pharos.backup.interval; 0 is never
	Keep     int           // pharos.backup.keep
	S3       S3
}

// S3 has the keys pharos.backup.s3.*.
type S3 struct {
	Endpoint, Region                   string
	AccessKey, SecretKey, SessionToken string
	VirtualHost                        bool
	RoleEndpoint                       string
	CAFile                             string
}

func defaultBackup() Backup { return Backup{Keep: 14, S3: S3{Region: "us-east-1"}} }

func (b *Backup) keys() []key {
	return []key{
		{name: "pharos.backup.target", masked: true, doc: "where backups are kept: a directory or s3://bucket/prefix; by default backups in the data directory", value: text(&b.Target)},
		{name: "pharos.backup.interval", doc: "time between scheduled backups; 0 makes none", value: seconds(&b.Interval, 0, 31*24*time.Hour)},
		{name: "pharos.backup.keep", doc: "scheduled backups that are kept", value: number(&b.Keep, 1, 10000)},
		{name: "pharos.backup.s3.endpoint", masked: true, doc: "address of the S3-compatible store, without the bucket", value: webURL(&b.S3.Endpoint)},
		{name: "pharos.backup.s3.region", doc: "region that requests are signed for", value: filled(&b.S3.Region)},
		{name: "pharos.backup.s3.access-key", secret: true, doc: "id of the access key", value: text(&b.S3.AccessKey)},
		{name: "pharos.backup.s3.secret-key", secret: true, doc: "secret of the access key", value: text(&b.S3.SecretKey)},
		{name: "pharos.backup.s3.session-token", secret: true, doc: "token of temporary credentials", value: text(&b.S3.SessionToken)},
		{name: "pharos.backup.s3.role-endpoint", masked: true, doc: "address that gives and renews the credentials of a role, in place of the keys", value: webURL(&b.S3.RoleEndpoint)},
		{name: "pharos.backup.s3.ca-file", doc: "PEM file with authorities that the store is trusted by, besides those of the system", value: text(&b.S3.CAFile)},
		{name: "pharos.backup.s3.virtual-host", doc: "name the bucket in the host name instead of the path", value: boolean(&b.S3.VirtualHost)},
	}
}
