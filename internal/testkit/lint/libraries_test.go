package lint

import (
	"strings"
	"testing"
)

// libraries says who may import each third-party library; the longest matching path decides. A
// library stays behind few packages so that it can be replaced, and a new one needs a row because
// it adds to the binary and to what must be kept up to date.
var libraries = map[string]group{
	"golang.org/x/sync":      module,
	"golang.org/x/sys":       module,
	"github.com/google/uuid": module,
	"golang.org/x/text":      dirs("internal/text"),

	"github.com/twmb/franz-go/pkg/kbin": speaksKafka,
	"github.com/twmb/franz-go/pkg/kerr": speaksKafka,
	"github.com/twmb/franz-go/pkg/kmsg": speaksKafka,
	"github.com/twmb/franz-go/pkg/sr":   union(drivers, dirs("registry/serde", "cmd/kaas")),
	"github.com/twmb/franz-go":          kafkaClients,

	"github.com/panjf2000/gnet":          dirs("netio"),
	"github.com/klauspost/compress":      dirs("codec/batch", "archive"),
	"github.com/pierrec/lz4":             dirs("codec/batch"),
	"github.com/VictoriaMetrics/metrics": dirs("obs"),
	"github.com/grafana/pyroscope-go":    dirs("server/profiling"),

	"k8s.io/utils/third_party/forked/golang/btree": dirs("registry/state"),

	"k8s.io": dirs("kube/apistore", "kube/cache", "kube/client", "kube/crd", "kube/userkeys",
		"cluster/lease", "archive/kuberestore", "server/operator"),
	"sigs.k8s.io/yaml":             module.without(dataPath, dirs("admin")),
	"go.yaml.in/yaml":              dirs("kube/filestore"),
	"github.com/fsnotify/fsnotify": dirs("kube/filestore"),
	"github.com/aws":               dirs("archive/s3store", "auth/clientconfig"),
	"github.com/Azure":             dirs("archive/azurestore"),
	"github.com/go-jose/go-jose":   dirs("auth/oauth"),
	"maragu.dev/gomponents":        dirs("console"),

	"cel.dev/cel-go":                   dirs("admin/policy", "console/records"),
	"github.com/bufbuild/protocompile": schemaFormats,
	"github.com/santhosh-tekuri":       schemaFormats,
	"github.com/dlclark/regexp2":       schemaFormats,
	"google.golang.org/genproto":       schemaFormats,
	"google.golang.org/protobuf":       union(schemaFormats, dirs("broker/telemetry")),

	"github.com/spf13/pflag":            dirs("cmd", "internal/flags"),
	"github.com/spf13/cobra":            dirs("cmd", "bench", "internal/flags"),
	"golang.org/x/oauth2":               dirs("auth/clientconfig"),
	"golang.org/x/term":                 dirs("cmd/kaas"),
	"github.com/hanwen/go-fuse":         dirs("internal/testkit/clouddisk", "internal/testkit/stalefs"),
	"github.com/google/pprof":           dirs("bench"),
	"github.com/HdrHistogram":           drivers,
	"github.com/anishathalye/porcupine": drivers,
}

// schemaFormats are the packages that parse schemas.
var schemaFormats = dirs("registry/serde", "registry/format")

// kafkaClients are the packages that may connect to brokers.
var kafkaClients = union(drivers, dirs("cmd/kaas", "mirror", "console",
	"auth/clientconfig", "internal/testkit/harness"))

// speaksKafka are the packages that may know Kafka's requests and error codes.
var speaksKafka = union(
	module.without(dirs("logstore", "netio", "obs", "meta", "auth", "admin/policy", "kube")),
	dirs("auth/audit", "auth/clientconfig", "netio/peer"))

func libraryAllowed(pkg, path string) bool {
	host, _, _ := strings.Cut(path, "/")
	if !strings.Contains(host, ".") {
		return true // the standard library or this module
	}
	longest := ""
	for library := range libraries {
		if trees(library)(path) && len(library) > len(longest) {
			longest = library
		}
	}
	return longest != "" && libraries[longest](pkg)
}

func checkLibraries(t *testing.T, graph importGraph) {
	t.Helper()
	for pkg, paths := range graph {
		for _, path := range paths {
			if !libraryAllowed(pkg, path) {
				t.Errorf("%s imports %s: use the package that wraps it, or extend libraries", pkg, path)
			}
		}
	}
}

func TestLibrariesStayBehindTheirPackages(t *testing.T) {
	t.Parallel()
	checkLibraries(t, moduleImports(t))
}

func TestMisplacedLibrariesAreRefused(t *testing.T) {
	t.Parallel()
	for pkg, path := range map[string]string{
		"kaas/kube":        "k8s.io/client-go/rest",
		"kaas/logstore":    "github.com/twmb/franz-go/pkg/kmsg",
		"kaas/coord/group": "github.com/twmb/franz-go/pkg/kgo",
		"kaas/broker":      "github.com/panjf2000/gnet/v2",
		"kaas/cmd/kaas":    "example.com/unlisted",
	} {
		if libraryAllowed(pkg, path) {
			t.Errorf("%s may import %s", pkg, path)
		}
	}
}
