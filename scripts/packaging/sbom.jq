# Builds a CycloneDX SBOM from the output of "go version -m -json" and the console's license notices.
def library($kind; $name; $version):
  "pkg:\($kind)/\($name | sub("@"; "%40"))@\($version | @uri)" as $purl
  | {type: "library", "bom-ref": $purl, name: $name, version: $version, purl: $purl};

{
  bomFormat: "CycloneDX",
  specVersion: "1.5",
  version: 1,
  metadata: {
    timestamp: (env.SOURCE_DATE_EPOCH | tonumber | todate),
    component: (library("golang"; .Main.Path; "v" + $version) + {
      type: "application",
      hashes: [{alg: "SHA-256", content: $sha256}],
      licenses: [{license: {id: "Apache-2.0"}}]
    })
  },
  components: ([
    library("golang"; "stdlib"; .GoVersion | ltrimstr("go")),
    (.Deps[]? | .Replace // . | library("golang"; .Path; .Version)),
    ($console | split("-" * 78 + "\n")[1:][] | split("\n")[0] | capture("^(?<name>\\S+) (?<version>\\S+) \\((?<id>\\S+)\\)$")
      | library("npm"; .name; .version) + {licenses: [{license: {id}}]})
  ] | unique_by(.purl))
}
