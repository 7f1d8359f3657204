package datadir

import "syscall"

// NetworkFSType returns the type of the network file system that contains dir, or "" if dir is
// local or its type is unknown. The magic numbers are from statfs(2).
func NetworkFSType(dir string) string {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil {
		return ""
	}
	return networkFSName(uint32(s.Type)) //nolint:gosec // the field's size varies, but magic numbers have 32 bits
}

func networkFSName(magic uint32) string {
	switch magic {
	case 0x6969:
		return "NFS"
	case 0x517b, 0xff534d42, 0xfe534d42:
		return "SMB"
	case 0x5346414f, 0x6b414653:
		return "AFS"
	case 0x73757245:
		return "Coda"
	default:
		return ""
	}
}
