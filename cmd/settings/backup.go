package settings

import "time"

// Backup holds the backup location and schedule.
type Backup struct {
	Target   string        // pharos.backup.target; defaults to backups in the data directory
	Interval time.Duration // pharos.backup.interval; 0 disables scheduled backups
	Keep     int           // pharos.backup.keep: number of scheduled backups to retain
	S3       S3
}

// S3 holds the pharos.backup.s3.* settings.
type S3 struct {
	Endpoint, Region                   string
	AccessKey, SecretKey, SessionToken string
	VirtualHost                        bool
	RoleEndpoint                       string
	CAFile                             string
}

func defaultBackup() Backup { return Backup{Keep: 14, S3: S3{Region: "us-east-1"}} }

func (b *Backup) keys() []settingDef {
	return []settingDef{
		{name: "pharos.backup.target", masked: true, doc: "Where backups are stored: a directory or `s3://bucket/prefix`. Defaults to `backups` in the data directory.", value: text(&b.Target)},
		{name: "pharos.backup.interval", doc: "Interval between scheduled backups, in seconds or as a duration such as `24h`. 0 disables scheduled backups.", value: seconds(&b.Interval, 0, 31*24*time.Hour)},
		{name: "pharos.backup.keep", doc: "Number of scheduled backups to retain. Backups from the same interval count as one.", value: number(&b.Keep, 1, 10000)},
		{name: "pharos.backup.s3.endpoint", masked: true, doc: "URL of the S3-compatible storage service, without the bucket name.", value: webURL(&b.S3.Endpoint)},
		{name: "pharos.backup.s3.region", doc: "Region used to sign S3 requests.", value: nonEmptyText(&b.S3.Region)},
		{name: "pharos.backup.s3.access-key", secret: true, doc: "Access key ID for S3.", value: text(&b.S3.AccessKey)},
		{name: "pharos.backup.s3.secret-key", secret: true, doc: "Secret access key for S3.", value: text(&b.S3.SecretKey)},
		{name: "pharos.backup.s3.session-token", secret: true, doc: "Session token for temporary S3 credentials.", value: text(&b.S3.SessionToken)},
		{name: "pharos.backup.s3.role-endpoint", masked: true, doc: "URL that issues temporary S3 credentials for a role, such as an AWS STS endpoint. Pharos uses these credentials instead of access keys and renews them automatically.", value: webURL(&b.S3.RoleEndpoint)},
		{name: "pharos.backup.s3.ca-file", doc: "PEM file of CA certificates to trust for the S3 endpoint, in addition to the system CAs.", value: text(&b.S3.CAFile)},
		{name: "pharos.backup.s3.virtual-host", doc: "Use virtual-hosted-style S3 URLs, which put the bucket name in the hostname instead of the path.", value: boolean(&b.S3.VirtualHost)},
	}
}
