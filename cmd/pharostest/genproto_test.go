package pharostest_test

// This import keeps a minimum version of genproto in go.mod. The Nacos Go SDK depends on a version
// from before that module was split, which causes "ambiguous import" errors in an application that
// uses both the SDK and this package.
import _ "google.golang.org/genproto/googleapis/type/dayofweek"
