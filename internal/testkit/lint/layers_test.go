package lint

import (
	"slices"
	"strings"
	"testing"
)

// layer is what one package may import of this module and of others. The
// standard library is free for all. Imports go down only; test files may
// import what they like that does not make a cycle.
type layer struct {
	dir string
	// may lists packages of this module.
	may []string
	// modules lists packages of other modules, by prefix.
	modules []string
	why     string
}

// everybody may be imported by every room: bounds, observation, assertions.
var everybody = []string{"internal/base/limits", "internal/base/invariants", "internal/base/boundedregex", "internal/base/cowmap", "obs"}

var layers = []layer{
	{dir: ".", why: "empty"},
	{dir: "internal/testkit/lint", why: "tests only"},
	{dir: "internal/testkit/testutil", modules: []string{"github.com/twmb/franz-go/pkg/kmsg"}, why: "helpers of tests; it imports no package that is tested with it"},

	// Leaves.
	{dir: "internal/base/limits", why: "constants; it knows no room"},
	{dir: "internal/base/invariants", why: "assertions behind a build tag"},
	{dir: "internal/base/bufpool", may: []string{"internal/base/limits", "internal/base/invariants"}, why: "pooled buffers with poison in the invariants build"},
	{dir: "internal/base/crc32c", why: "the checksum of batches and files"},
	{dir: "internal/base/boundedregex", may: []string{"internal/base/limits"}, why: "regular expressions of clients, at a bounded cost"},
	{dir: "internal/base/cowmap", why: "the maps of snapshots"},
	{dir: "internal/base/pace", may: []string{"internal/base/limits"}, why: "the rests of background loops"},
	{dir: "internal/base/delay", why: "deadlines and work queues whose links are fields of what waits"},
	{dir: "internal/base/footprint", modules: []string{"golang.org/x/sys/unix"}, why: "what the kernel counts as the process's memory"},
	{dir: "internal/security/jaas", why: "the syntax of JAAS files and of sasl.jaas.config"},
	{dir: "internal/base/loopback", why: "addresses for the child processes of tests and benchmarks"},
	{dir: "internal/base/isoduration", why: "the durations of by_duration"},
	{dir: "internal/base/streamstask", modules: []string{"github.com/twmb/franz-go/pkg/kmsg"}, why: "the partitions that a streams task reads"},
	{dir: "internal/base/textenc", why: "UTF-16 and byte order marks in users' files"},
	{dir: "internal/base/timetext", may: []string{"internal/base/textenc"}, why: "times and ages as people type them"},
	{dir: "internal/base/container", modules: []string{"golang.org/x/sys/unix"}, why: "the mounts of a broker's container"},
	{dir: "internal/base/vfs", modules: []string{"golang.org/x/sys/unix"}, why: "the file system seam"},
	{dir: "internal/archive/objstore", why: "the interface to an object store"},
	{dir: "internal/archive/s3store", may: []string{"internal/base/limits", "internal/archive/objstore"}, modules: []string{"github.com/aws/smithy-go", "github.com/aws/aws-sdk-go-v2"}, why: "the only package that knows the AWS SDK"},
	{dir: "internal/testkit/s3env", may: []string{"internal/base/loopback"}, why: "S3 servers and a fault proxy; it shares no code with the broker"},
	{dir: "obs", modules: []string{"github.com/VictoriaMetrics/metrics"}, why: "the only package that knows which metrics library is used"},
	{dir: "obs/profiling", modules: []string{"github.com/grafana/pyroscope-go"}, why: "the only package that knows which Pyroscope client is used"},
	{dir: "codec/batch", may: []string{"internal/base/crc32c"}, modules: []string{"github.com/klauspost/compress", "github.com/pierrec/lz4"}, why: "record batches, and the codecs inside them"},

	// Rooms.
	{dir: "codec", may: []string{"codec/batch", "internal/base/bufpool"}, modules: []string{"github.com/twmb/franz-go/pkg/kmsg"}, why: "frames to requests and back"},
	{dir: "netio", may: []string{"internal/base/bufpool"}, modules: []string{"github.com/panjf2000/gnet/v2", "golang.org/x/sys/unix"}, why: "sockets; the only package that knows gnet. It knows no API key"},
	{dir: "logstore/index", may: []string{"codec/batch", "internal/base/vfs"}, why: "the byte formats of a segment's indexes"},
	{dir: "logstore/producer", may: []string{"codec/batch", "logstore/index"}, why: "producer and transaction state without I/O, and its snapshot"},
	{dir: "logstore/logfile", may: []string{"codec/batch", "internal/base/vfs", "logstore/index"}, modules: []string{"golang.org/x/sys/unix"}, why: "reads a .log file batch by batch"},
	{dir: "logstore/cleaner", may: []string{"codec/batch", "internal/base/vfs", "logstore/index", "logstore/logfile", "logstore/producer"}, modules: []string{"golang.org/x/sys/unix"}, why: "what compaction keeps; it knows no partition and swaps nothing"},
	{dir: "logstore/checkpoint", may: []string{"internal/base/vfs"}, why: "the small files beside the logs"},
	{dir: "logstore/journal", may: []string{"internal/base/crc32c", "internal/base/vfs"}, why: "the commit journal's files; it knows no partition"},
	{dir: "logstore/layout", may: []string{"logstore/checkpoint", "logstore/journal"}, why: "names of files and directories"},
	{dir: "internal/base/remotelog", may: []string{"codec/batch", "internal/base/crc32c", "logstore/producer", "logstore/layout", "internal/base/limits", "logstore/index", "logstore/checkpoint", "internal/base/vfs"}, why: "the remote segments of a partition; it knows no bucket"},
	{dir: "logstore/groupcommit", why: "which log is committed when; it syncs nothing itself"},
	{dir: "logstore/healer", why: "tries for what failed; it knows no partition"},
	{dir: "logstore/validate", may: []string{"codec/batch"}, why: "what may be appended, seen without a partition's state"},
	{dir: "logstore/probe", may: []string{"internal/base/vfs", "logstore/checkpoint", "logstore/layout"}, modules: []string{"golang.org/x/sys/unix"}, why: "asks a log directory whether it takes writes; it knows no partition"},
	{dir: "internal/base/logscan", may: []string{"internal/base/vfs", "internal/base/limits", "internal/base/crc32c", "codec/batch"}, why: "reads a segment's batches and finds damage"},
	{dir: "internal/base/partdir", may: []string{"logstore/producer", "internal/base/logscan", "internal/base/remotelog", "internal/base/limits", "internal/base/crc32c", "internal/base/vfs", "codec/batch", "logstore/checkpoint", "logstore/index", "logstore/journal", "logstore/layout", "logstore/logfile"}, why: "what a partition's directory holds; it only reads"},
	{dir: "logstore/recovery", may: []string{"internal/base/remotelog", "internal/base/partdir", "internal/base/logscan", "internal/base/crc32c", "codec/batch", "internal/base/vfs", "logstore/checkpoint", "logstore/index", "logstore/journal", "logstore/layout", "logstore/logfile", "logstore/producer"}, modules: []string{"golang.org/x/sys/unix"}, why: "brings a partition's directory into order after a stop; it serves nobody"},
	{dir: "logstore/volume", may: []string{"internal/base/crc32c", "internal/base/vfs", "logstore/checkpoint", "logstore/index", "logstore/journal", "logstore/layout", "logstore/recovery"}, why: "a log directory as a whole; it opens no partition"},
	{dir: "logstore/reclaim", may: []string{"internal/base/vfs"}, why: "how fast deleted files give their space back; it knows no segment"},
	{dir: "logstore/mark", why: "offsets with their places in files, read without a lock"},
	{dir: "logstore/segment", may: []string{"internal/base/remotelog", "codec/batch", "internal/base/vfs", "logstore/cleaner", "logstore/index", "logstore/layout", "logstore/mark", "logstore/logfile", "logstore/reclaim", "logstore/recovery"}, modules: []string{"golang.org/x/sys/unix"}, why: "one .log file and its indexes; it knows no partition"},
	{dir: "logstore/janitor", may: []string{"logstore/segment"}, why: "which of the store's background works is done when; it does none itself"},
	{dir: "logstore/retention", may: []string{"internal/base/remotelog", "logstore/segment"}, why: "which segments are old enough; it deletes nothing"},
	{dir: "logstore/logconfig", may: []string{"codec/batch"}, why: "the configuration of one partition"},
	{dir: "logstore/registry", why: "the map from topic and number to a partition, whatever that is"},
	{dir: "logstore/internal/fence", may: []string{"internal/base/vfs"}, why: "reads of the fence, shared by the commits that wait for one"},
	{dir: "internal/base/uncached", may: []string{"internal/base/vfs"}, modules: []string{"golang.org/x/sys"}, why: "reads that get past the caches of a network mount"},
	{dir: "internal/base/absence", may: []string{"logstore/layout", "logstore/checkpoint", "internal/base/vfs", "internal/base/uncached"}, why: "why records have left the volume"},
	{dir: "logstore/internal/takeover", may: []string{"internal/base/partdir", "logstore/volume", "logstore/recovery", "logstore/logfile", "logstore/layout", "logstore/journal", "logstore/index", "logstore/checkpoint", "internal/base/vfs", "internal/base/uncached", "codec/batch"}, why: "builds a partition from a sealed incarnation's files by links"},
	{dir: "logstore", may: []string{"internal/base/remotelog", "internal/base/absence", "internal/base/logscan", "logstore/internal/takeover", "internal/base/uncached", "logstore/internal/fence", "internal/base/crc32c", "codec/batch", "internal/base/vfs", "logstore/checkpoint", "logstore/cleaner", "logstore/groupcommit", "logstore/healer", "logstore/index", "logstore/janitor", "logstore/journal", "logstore/layout", "logstore/logconfig", "logstore/logfile", "logstore/mark", "logstore/probe", "logstore/producer", "logstore/recovery", "logstore/registry", "logstore/retention", "logstore/segment", "logstore/validate", "logstore/volume"}, modules: []string{"golang.org/x/sys/unix"}, why: "partitions on disk; it knows no request"},
	{dir: "policy", modules: []string{"github.com/google/cel-go"}, why: "the CEL expressions of admin policies; it knows no request"},
	{dir: "meta", why: "domain types and ports"},
	{dir: "meta/config", may: []string{"internal/base/isoduration", "meta", "internal/archive/objstore", "internal/base/textenc", "internal/base/container", "internal/security/jaas"}, why: "configuration keys"},
	{dir: "internal/archive/bucket", may: []string{"internal/base/vfs", "internal/base/crc32c", "logstore/logfile", "internal/base/remotelog", "internal/base/uncached", "logstore/layout", "meta", "logstore/index", "codec/batch", "internal/base/limits", "internal/archive/objstore"}, modules: []string{"github.com/klauspost/compress"}, why: "the format and the protocol of a bucket"},
	{dir: "internal/service/listwatch", may: []string{"internal/base/pace", "internal/base/limits", "meta"}, why: "the list-and-watch loop; it knows no kind"},
	{dir: "internal/testkit/storetest", may: []string{"internal/testkit/testutil", "meta"}, why: "the contract of a resource store; only tests use it"},
	{dir: "auth/scram", why: "the server's half of SCRAM-SHA-512"},
	{dir: "auth", may: []string{"internal/service/listwatch", "auth/scram", "meta"}, why: "users, their credentials and ACLs; who may do what"},
	{dir: "auth/sasl", may: []string{"internal/security/jaas", "auth", "auth/scram"}, why: "the state of one connection's authentication"},
	{dir: "quota", why: "who has taken how much; it knows no connection"},
	{dir: "coord", may: []string{"codec/batch", "meta"}, why: "the single-owner shard runtime; its log is a port"},
	{dir: "coord/coordtest", may: []string{"coord", "codec/batch", "logstore/producer"}, why: "a log in memory for the tests of coord and of its machines, and a data partition for simulations"},
	{dir: "txn", may: []string{"coord"}, modules: []string{"github.com/twmb/franz-go/pkg/kbin", "github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"}, why: "state machines without I/O"},
	{dir: "internal/share/sharestate", may: []string{"coord", "obs", "internal/base/limits"}, modules: []string{"github.com/twmb/franz-go/pkg/kbin", "github.com/twmb/franz-go/pkg/kerr"}, why: "the share coordinator: a state machine without I/O"},
	{dir: "internal/share/sharepartition", may: []string{"internal/base/limits", "internal/share/sharestate"}, modules: []string{"github.com/twmb/franz-go/pkg/kerr"}, why: "record locks of one group and partition: a state machine without I/O"},
	{dir: "internal/share/sharesession", modules: []string{"github.com/twmb/franz-go/pkg/kerr"}, why: "epochs and partitions of share sessions"},
	{dir: "internal/share/deadletter", may: []string{"internal/base/limits", "codec/batch", "internal/share/sharepartition"}, why: "the records of dead-letter topics; no I/O"},
	{dir: "group/assignor", why: "which member gets which partition: functions, no state"},
	{dir: "group/internal/topology", modules: []string{"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"}, why: "the tasks and internal topics of a topology: functions, no state"},
	{dir: "group/internal/taskassignor", why: "which member gets which task: functions, no state"},
	{dir: "group/internal/flexible", modules: []string{"github.com/twmb/franz-go/pkg/kbin"}, why: "the encoding that the records of the newer group types share"},
	{dir: "group/internal/streamslog", may: []string{"group/internal/flexible"}, modules: []string{"github.com/twmb/franz-go/pkg/kbin", "github.com/twmb/franz-go/pkg/kmsg"}, why: "the bytes of streams groups' records"},
	{dir: "group/consumerlog", may: []string{"group/internal/flexible"}, modules: []string{"github.com/twmb/franz-go/pkg/kbin", "github.com/twmb/franz-go/pkg/kmsg"}, why: "the bytes of consumer groups' records, and of what classic members keep in theirs"},
	{dir: "group/topicregex", may: []string{"meta"}, why: "which topics a regular expression matches, at a bounded cost"},
	{dir: "group/internal/sharelog", may: []string{"group/assignor", "group/internal/flexible"}, modules: []string{"github.com/twmb/franz-go/pkg/kbin"}, why: "the bytes of share groups' records"},
	{dir: "group/internal/shareassignor", may: []string{"group/assignor"}, why: "which members share which partition: functions, no state"},
	{dir: "group", may: []string{"group/internal/streamslog", "internal/share/sharestate", "group/internal/sharelog", "group/internal/shareassignor", "group/internal/topology", "group/internal/taskassignor", "coord", "meta", "group/assignor", "group/consumerlog", "group/topicregex"}, modules: []string{"github.com/twmb/franz-go/pkg/kbin", "github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"}, why: "state machines without I/O"},

	{dir: "internal/service/errcode", may: []string{"codec/batch", "coord", "logstore", "meta"}, modules: []string{"github.com/twmb/franz-go/pkg/kerr"}, why: "errors to Kafka error codes"},
	{dir: "internal/cluster/assignment", may: []string{"obs", "meta", "internal/base/vfs", "internal/base/uncached", "internal/base/limits", "internal/base/crc32c"}, modules: []string{"golang.org/x/sys"}, why: "who holds which partition; it opens no partition"},
	{dir: "internal/cluster/peer", may: []string{"obs", "internal/base/limits"}, why: "requests between brokers; it knows no request"},
	{dir: "internal/tools/volumecheck", may: []string{"internal/base/vfs", "internal/base/limits"}, modules: []string{"golang.org/x/sys"}, why: "kaas doctor volume"},
	{dir: "internal/service/telemetry", may: []string{"internal/base/limits", "internal/base/boundedregex", "obs", "codec", "codec/batch", "meta", "meta/config", "quota"}, modules: []string{"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr", "google.golang.org/protobuf/encoding/protowire"}, why: "the metrics that clients push"},
	{dir: "internal/service/lag", may: []string{"internal/base/remotelog", "obs", "meta", "logstore", "internal/cluster/peer", "internal/base/limits", "internal/cluster/assignment", "codec/batch"}, why: "consumer lag from committed offsets and the leaders' logs"},
	{dir: "internal/service/trash", may: []string{"internal/cluster/assignment", "logstore/layout", "internal/base/limits", "internal/base/vfs", "meta"}, why: "the rules and the entries of the trash; it deletes no record itself"},
	{dir: "broker/coordinators", may: []string{"internal/base/streamstask", "internal/service/lag", "internal/share/sharestate", "internal/cluster/peer", "internal/cluster/assignment", "internal/service/errcode", "group", "txn", "coord", "auth", "meta", "meta/config", "logstore", "logstore/producer", "codec", "codec/batch"},
		modules: []string{"github.com/twmb/franz-go", "github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"}, why: "requests of groups and transactions, brought to their machines"},
	{dir: "broker/describe", may: []string{"auth", "codec", "meta", "meta/config"},
		modules: []string{"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"}, why: "what the image says, in replies"},
	{dir: "broker/firstuse", may: []string{"meta", "meta/config"}, why: "topics that are made when a client names them; it knows no request"},
	{dir: "broker/leftover", may: []string{"meta", "logstore"}, why: "what becomes of data without a topic, decided once at the start"},
	{dir: "kube/filestore", may: []string{"internal/base/textenc", "meta", "internal/base/vfs"},
		modules: []string{"github.com/fsnotify/fsnotify", "github.com/google/uuid", "go.yaml.in/yaml", "golang.org/x/sys/unix", "sigs.k8s.io/yaml"}, why: "resources as files, behind a port of meta"},

	// Siblings: none imports another.
	{dir: "broker", may: []string{"internal/base/pace", "internal/share/sharestate", "internal/share/sharepartition", "internal/share/sharesession", "internal/share/deadletter", "internal/base/remotelog", "internal/service/lag", "internal/cluster/peer", "internal/cluster/assignment", "internal/service/listwatch", "internal/service/errcode", "auth/sasl", "quota", "broker/coordinators", "broker/describe", "broker/firstuse", "broker/leftover", "coord", "auth", "meta", "meta/config", "logstore", "codec", "codec/batch", "netio", "internal/base/bufpool", "obs/profiling", "internal/base/delay", "internal/service/trash"},
		modules: []string{"github.com/google/uuid", "github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"}, why: "the data plane"},
	{dir: "admin", may: []string{"internal/cluster/assignment", "internal/service/errcode", "auth/scram", "quota", "auth", "meta", "meta/config", "codec", "logstore"},
		modules: []string{"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"}, why: "the control plane"},
	{dir: "kube", may: []string{"internal/service/listwatch", "meta", "meta/config"}, why: "reconcilers"},

	{dir: "kube/kubetest", may: []string{"kube", "meta"}, why: "what the tests of kube and of its file store share"},

	// The top.
	{dir: "internal/k8s/kubeclient", may: []string{"obs"}, modules: []string{"k8s.io/klog", "k8s.io/client-go", "k8s.io/apimachinery"}, why: "the connection to the API server"},
	{dir: "internal/k8s/election", may: []string{"internal/k8s/kubeclient"}, modules: []string{"k8s.io/api/coordination", "k8s.io/client-go", "k8s.io/apimachinery"}, why: "one leader by a Lease"},
	{dir: "internal/k8s/kubestore", may: []string{"meta/config", "meta", "internal/base/limits", "internal/k8s/kubeclient"}, modules: []string{"k8s.io/client-go", "k8s.io/apimachinery"}, why: "resources in the API server, behind a port of meta"},
	{dir: "internal/k8s/brokerlease", may: []string{"internal/k8s/election", "obs", "internal/cluster/assignment", "meta/config", "internal/base/limits", "internal/k8s/kubeclient"}, modules: []string{"k8s.io/api/coordination", "k8s.io/client-go", "k8s.io/apimachinery"}, why: "a broker's Lease"},
	{dir: "internal/cluster/sharedvolume", may: []string{"internal/base/absence", "obs", "meta", "logstore/volume", "logstore/logconfig", "logstore/layout", "logstore/checkpoint", "logstore", "internal/base/vfs", "internal/base/uncached", "internal/base/limits", "internal/base/crc32c", "internal/cluster/assignment"}, modules: []string{"golang.org/x/sys"}, why: "the layout of a cluster's volumes"},
	{dir: "internal/k8s/resourcecache", may: []string{"internal/base/pace", "obs", "meta", "logstore/checkpoint", "internal/base/vfs", "internal/service/listwatch", "internal/base/limits"}, modules: []string{"golang.org/x/sys"}, why: "what a broker remembers of its resources"},
	{dir: "internal/cluster/controller", may: []string{"internal/base/pace", "obs", "meta", "internal/cluster/sharedvolume", "internal/base/limits", "internal/k8s/brokerlease", "internal/cluster/assignment"}, why: "sets targets; it moves no records"},
	{dir: "internal/cluster/member", may: []string{"internal/base/pace", "obs", "meta", "logstore", "internal/cluster/sharedvolume", "internal/base/limits", "internal/cluster/assignment"}, why: "one broker's side of takeovers and moves"},
	{dir: "internal/cluster/lifecycle", may: []string{"internal/base/pace", "internal/base/absence", "internal/base/uncached", "obs", "meta", "logstore/layout", "logstore", "internal/base/vfs", "internal/service/trash", "internal/cluster/sharedvolume", "internal/k8s/resourcecache", "internal/base/limits", "internal/cluster/assignment", "coord"}, why: "deletion and the trash of a cluster"},
	{dir: "internal/k8s/userkeys", may: []string{"meta", "kube", "internal/base/limits", "internal/k8s/kubeclient", "auth/scram", "auth"}, modules: []string{"k8s.io/client-go", "k8s.io/apimachinery"}, why: "passwords and keys in Secrets"},
	{dir: "internal/tools/strimzi", may: []string{"meta/config", "meta", "kube/filestore", "internal/base/limits", "auth"}, why: "converts manifests"},
	{dir: "internal/tools/kafkaimport/kraft", may: []string{"meta", "internal/base/vfs", "internal/base/limits", "codec/batch"}, modules: []string{"github.com/twmb/franz-go"}, why: "reads Kafka's metadata log"},
	{dir: "internal/tools/kafkaimport", may: []string{"quota", "meta/config", "meta", "logstore/layout", "logstore/checkpoint", "kube/filestore", "internal/base/vfs", "internal/base/limits", "internal/tools/kafkaimport/kraft", "auth/scram", "auth"}, modules: []string{"golang.org/x/sys"}, why: "kaas import kafka"},
	{dir: "internal/archive/backup", may: []string{"internal/base/pace", "kube/filestore", "internal/base/remotelog", "internal/base/bufpool", "logstore/producer", "internal/base/absence", "logstore/index", "internal/base/footprint", "internal/archive/objstore", "internal/archive/bucket", "internal/base/partdir", "internal/base/logscan", "logstore/logfile", "meta", "logstore/volume", "logstore/recovery", "logstore/layout", "logstore/journal", "logstore/checkpoint", "internal/base/vfs", "internal/k8s/userkeys", "internal/base/uncached", "internal/service/trash", "internal/cluster/sharedvolume", "internal/k8s/resourcecache", "internal/base/limits", "internal/cluster/lifecycle", "internal/base/crc32c", "internal/cluster/assignment", "codec/batch"}, modules: []string{"sigs.k8s.io/yaml", "golang.org/x/sys", "github.com/twmb/franz-go"}, why: "the cut, the archiver and the restore; it only reads a broker's logs"},
	{dir: "internal/archive/tiering", may: []string{"logstore/logconfig", "logstore/layout", "obs", "internal/archive/objstore", "internal/archive/bucket", "internal/base/crc32c", "logstore/logfile", "internal/base/vfs", "internal/base/remotelog", "codec/batch", "internal/base/limits"}, modules: []string{"golang.org/x/sys"}, why: "the block cache, and what leaders may evict"},
	{dir: "internal/archive/undo", may: []string{"coord", "internal/share/sharestate", "logstore/checkpoint", "internal/cluster/sharedvolume", "logstore", "internal/cluster/lifecycle", "logstore/logfile", "codec/batch", "logstore/layout", "kube/filestore", "internal/base/limits", "meta", "internal/archive/bucket", "internal/service/trash", "internal/base/vfs", "internal/archive/backup"}, modules: []string{"github.com/twmb/franz-go"}, why: "one topic of a backup into the trash"},
	{dir: "internal/k8s/kuberestore", may: []string{"internal/k8s/kubestore", "internal/k8s/kubeclient", "internal/k8s/brokerlease", "internal/base/limits", "meta/config", "meta", "kube/filestore", "internal/archive/backup"}, why: "the resources of a restored backup into Kubernetes"},
	{dir: "internal/security/audit", may: []string{"internal/base/limits", "codec", "auth"}, modules: []string{"github.com/twmb/franz-go"}, why: "the audit log"},
	{dir: "internal/security/tlsconfig", may: []string{"internal/base/limits"}, why: "key stores and principal mapping; it knows no connection"},
	{dir: "internal/security/oauth", may: []string{"internal/security/tlsconfig", "internal/base/limits"}, modules: []string{"github.com/go-jose/go-jose"}, why: "validates JWTs against a key set"},
	{dir: "internal/k8s/configsecret", may: []string{"meta", "internal/base/limits"}, why: "passwords of dynamic configuration"},
	{dir: "internal/testkit/docs", may: []string{"meta/config", "codec"}, why: "writes the generated documents; only make generate uses it"},
	{dir: "internal/k8s/crd", may: []string{"auth", "auth/scram", "meta"}, modules: []string{"sigs.k8s.io/yaml"}, why: "the CustomResourceDefinitions"},
	{dir: "internal/service/reconcilers", may: []string{"auth", "kube", "meta", "meta/config", "quota", "internal/base/limits"}, why: "starts the reconcilers of all kinds; it needs no broker"},
	{dir: "internal/message/merge", why: "orders the items of several sources; it reads none"},
	{dir: "internal/message/schema", may: []string{"internal/base/limits", "internal/security/tlsconfig"}, modules: []string{"github.com/twmb/franz-go/pkg/sr", "github.com/twmb/avro", "github.com/bufbuild/protocompile", "google.golang.org/protobuf", "github.com/google/jsonschema-go"}, why: "the only package that knows the schema registry and its formats"},
	{dir: "internal/message/record", may: []string{"codec/batch", "group", "meta", "internal/share/sharestate", "internal/message/schema"}, modules: []string{"github.com/twmb/franz-go/pkg/kmsg"}, why: "a record with its decoded key and value"},
	{dir: "internal/message/search", may: []string{"codec/batch", "internal/base/limits", "internal/base/boundedregex", "internal/message/record"}, modules: []string{"github.com/google/cel-go"}, why: "which records a query finds; it reads none"},
	{dir: "internal/service/console", may: []string{"internal/base/timetext", "internal/message/merge", "internal/message/record", "internal/message/schema", "internal/message/search", "internal/service/trash", "quota", "internal/base/remotelog", "obs", "meta/config", "meta", "logstore", "internal/cluster/peer", "internal/base/limits", "internal/service/lag", "internal/cluster/assignment", "codec/batch", "codec", "auth"}, modules: []string{"github.com/twmb/franz-go", "maragu.dev/gomponents"}, why: "the web console"},
	{dir: "internal/server", may: []string{"internal/message/schema", "internal/service/reconcilers", "internal/service/telemetry", "internal/base/remotelog", "internal/archive/tiering", "internal/archive/bucket", "logstore/checkpoint", "internal/base/uncached", "internal/archive/s3store", "internal/archive/objstore", "internal/archive/backup", "internal/security/jaas", "internal/service/lag", "internal/service/console", "internal/cluster/sharedvolume", "internal/cluster/peer", "internal/cluster/member", "internal/cluster/lifecycle", "internal/cluster/controller", "internal/cluster/assignment", "internal/k8s/configsecret", "internal/security/tlsconfig", "internal/security/oauth", "internal/security/audit", "logstore/layout", "internal/base/vfs", "internal/k8s/userkeys", "internal/k8s/resourcecache", "internal/k8s/kubestore", "internal/k8s/kubeclient", "internal/k8s/brokerlease", "internal/base/bufpool", "admin", "auth", "auth/sasl", "auth/scram", "broker", "codec", "internal/base/footprint", "internal/base/limits", "internal/service/trash", "kube", "kube/filestore", "logstore", "meta", "meta/config", "netio", "obs", "obs/profiling", "policy", "quota"}, why: "wiring: it may see every layer and decides nothing about Kafka"},
	{dir: "internal/k8s/operator", may: []string{"internal/base/pace", "internal/k8s/election", "obs", "meta/config", "meta", "internal/k8s/userkeys", "internal/server", "internal/service/listwatch", "internal/base/limits", "internal/k8s/kubestore", "internal/k8s/kubeclient", "internal/k8s/crd", "internal/k8s/brokerlease"}, modules: []string{"k8s.io/utils", "k8s.io/api/coordination", "k8s.io/client-go", "k8s.io/apimachinery"}, why: "the reconcilers as a process of their own; it opens no log"},
	{dir: "internal/tools/doctor", may: []string{"internal/base/absence", "internal/archive/objstore", "internal/base/remotelog", "internal/archive/bucket", "internal/base/partdir", "internal/archive/backup", "meta", "logstore/volume", "logstore/recovery", "logstore/producer", "logstore/logfile", "logstore/logconfig", "logstore/layout", "logstore/journal", "logstore/index", "logstore/checkpoint", "kube/filestore", "internal/base/vfs", "internal/cluster/sharedvolume", "internal/base/logscan", "internal/base/limits", "internal/base/crc32c", "internal/cluster/assignment", "codec/batch"}, modules: []string{"golang.org/x/sys"}, why: "kaas doctor DIR"},
	{dir: "internal/testkit/registrytest", why: "a schema registry for tests"},
	{dir: "internal/tools/clientconfig", may: []string{"internal/base/isoduration", "internal/security/jaas", "meta/config", "internal/security/tlsconfig", "internal/base/limits"}, modules: []string{"golang.org/x/oauth2", "github.com/twmb/franz-go"}, why: "Kafka client properties as franz-go options"},
	{dir: "internal/tools/cli", may: []string{"internal/base/pace", "codec/batch", "internal/base/boundedregex", "internal/message/merge", "internal/message/record", "internal/message/schema", "internal/message/search", "internal/base/streamstask", "internal/base/textenc", "internal/base/limits", "internal/tools/clientconfig"}, modules: []string{"golang.org/x/term", "golang.org/x/sys", "github.com/twmb/franz-go"}, why: "the client commands; they use the Kafka protocol alone"},
	{dir: "internal/tools/validate", may: []string{"policy", "meta/config", "meta", "kube/filestore", "kube", "internal/service/reconcilers", "internal/base/limits", "internal/tools/cli"}, why: "kaas validate"},
	{dir: "e2e/faults", why: "tests only"},
	{dir: "e2e/faults/history", modules: []string{"github.com/anishathalye/porcupine"}, why: "checks what clients saw; it knows nothing of the broker"},
	{dir: "e2e/kubernetes/brokers", why: "tests only"},
	{dir: "e2e/kubernetes/coordinators", why: "tests only"},
	{dir: "internal/testkit/compat", why: "tests only"},
	{dir: "internal/testkit/compat/surface", may: []string{"admin", "broker", "meta/config", "obs"}, modules: []string{"sigs.k8s.io/yaml"}, why: "prints what a release promises"},

	// Beside the tower: they drive a broker from outside.
	{dir: "internal/testkit/kubeenv", may: []string{"internal/base/loopback"}, why: "a control plane for tests and benchmarks"},
	{dir: "bench/pacing", modules: []string{"golang.org/x/sys/unix"}, why: "a thread that sleeps"},
	{dir: "bench/generator", may: []string{"internal/tools/clientconfig", "bench/pacing"}, modules: []string{"github.com/twmb/franz-go", "github.com/HdrHistogram/hdrhistogram-go", "github.com/spf13/cobra", "golang.org/x/sys/unix"}, why: "a client like any other"},
	{dir: "bench/rig", may: []string{"bench/pacing", "internal/base/loopback", "internal/base/crc32c", "internal/base/footprint"}, modules: []string{"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kgo", "github.com/twmb/franz-go/pkg/kmsg", "github.com/panjf2000/gnet/v2", "golang.org/x/sys/unix"}, why: "drives processes, and is what they are measured against"},
	{dir: "bench/baseline", why: "judges what was counted, and counts nothing"},
	{dir: "bench/goals", modules: []string{"github.com/spf13/cobra"}, why: "reads what was measured, and measures nothing"},
	{dir: "bench/record", may: []string{"bench/goals"}, modules: []string{"golang.org/x/sys/unix"}, why: "writes what was measured, and where"},
	{dir: "internal/tools/benchcmd", may: []string{"bench/generator", "bench/rig"}, modules: []string{"github.com/spf13/cobra"}, why: "what kaas and kaas-bench share"},
	{dir: "bench", may: []string{"bench/pacing", "internal/testkit/s3env", "internal/tools/benchcmd", "internal/testkit/kubeenv", "bench/baseline", "bench/generator", "bench/goals", "bench/record", "bench/rig"}, modules: []string{"github.com/twmb/franz-go", "github.com/spf13/cobra", "golang.org/x/sys/unix"}, why: "imports no room, so it cannot agree with a bug of one"},
	{dir: "bench/commitbench", modules: []string{"golang.org/x/sys/unix"}, why: "system calls of its own: what it measures is below kaas"},
	{dir: "e2e/process", may: []string{"internal/base/loopback"}, why: "programs under test, whatever they are"},
	{dir: "e2e/workqueue", may: []string{"e2e/faults/history"}, modules: []string{"github.com/twmb/franz-go"}, why: "a load of share consumers for tests"},
	{dir: "e2e/pipeline", may: []string{"e2e/process"}, modules: []string{"github.com/twmb/franz-go"}, why: "an exactly-once load for tests"},
	{dir: "e2e/kubernetes", may: []string{"e2e/process"}, modules: []string{"github.com/twmb/franz-go", "sigs.k8s.io/yaml"}, why: "imports no room; an API server and kaas judge the same manifests"},
	{dir: "e2e/pyroscope", may: []string{"e2e/process"}, modules: []string{"github.com/twmb/franz-go/pkg/kgo"}, why: "imports no room; what a Pyroscope server has of a broker is asked of that server"},
	{dir: "e2e/packages", why: "tests only"},
	{dir: "e2e/objectstorage", why: "tests only"},
	{dir: "e2e/chart", why: "tests only"},
	{dir: "e2e/pods", why: "tests only"},
	{dir: "e2e/pods/pause", why: "the sandbox program of test pods"},
	{dir: "e2e/kubernetes/run", may: []string{"internal/testkit/kubeenv"}, why: "runs a program with an API server"},
	{dir: "e2e/kubernetes/users", why: "tests only"},
	{dir: "e2e", may: []string{"e2e/process"}, modules: []string{"github.com/twmb/franz-go"}, why: "imports no room, so it cannot agree with a bug of one"},

	// The programs.
	{dir: "cmd/kaas", may: []string{"internal/base/timetext", "internal/archive/undo", "internal/k8s/kuberestore", "internal/archive/s3store", "internal/archive/objstore", "internal/tools/doctor", "internal/tools/validate", "internal/tools/cli", "internal/archive/backup", "internal/tools/kafkaimport", "internal/tools/volumecheck", "internal/cluster/lifecycle", "internal/tools/strimzi", "internal/k8s/operator", "internal/k8s/kubeclient", "internal/k8s/crd", "bench/generator", "internal/tools/benchcmd", "internal/server", "internal/service/trash", "meta/config"}, modules: []string{"github.com/spf13/cobra"}, why: "flags and signals"},
	{dir: "cmd/kaas-bench", may: []string{"bench", "internal/tools/benchcmd"}, modules: []string{"github.com/spf13/cobra"}, why: "the benchmarks, which only developers need"},
}

func TestLayers(t *testing.T) {
	t.Parallel()
	byDir := map[string]layer{}
	for _, l := range layers {
		byDir[l.dir] = l
	}
	for _, dir := range packageDirs(t) {
		if _, ok := byDir[dir]; !ok {
			t.Errorf("package %s is not in the list of layers: say what it may import and why", dir)
		}
	}
	for _, f := range sources(t) {
		l, ok := byDir[f.dir]
		if !ok || f.test {
			continue
		}
		for _, path := range f.imports() {
			if !l.allows(path) {
				t.Errorf("%s imports %s: %s may not (%s)", f.path, path, f.dir, l.why)
			}
		}
	}
}

func (l layer) allows(path string) bool {
	if own, ok := strings.CutPrefix(path, "kaas/"); ok {
		return slices.Contains(everybody, own) && own != l.dir && !leaf(l.dir) || slices.Contains(l.may, own)
	}
	if first, _, _ := strings.Cut(path, "/"); !strings.Contains(first, ".") {
		return true // the standard library
	}
	return slices.ContainsFunc(l.modules, func(prefix string) bool { return path == prefix || strings.HasPrefix(path, prefix+"/") })
}

// leaf packages list even their few imports one by one.
func leaf(dir string) bool {
	return strings.HasPrefix(dir, "internal/") && dir != "internal/testkit/docs"
}

func TestInternalPackagesAreGrouped(t *testing.T) {
	t.Parallel()
	groups := []string{"archive", "base", "cluster", "k8s", "message", "security", "service", "share", "testkit", "tools"}
	for _, dir := range packageDirs(t) {
		path := strings.Split(dir, "/")
		if path[0] == "internal" && dir != "internal/server" && (len(path) < 3 || !slices.Contains(groups, path[1])) {
			t.Errorf("package %s belongs below one of internal/%v", dir, groups)
		}
	}
}

func TestLayersGoDownOnly(t *testing.T) {
	t.Parallel()
	rank := map[string]int{}
	for i, l := range layers {
		rank[l.dir] = i
		if l.why == "" {
			t.Errorf("layer %s has no reason", l.dir)
		}
	}
	siblings := []string{"broker", "admin", "kube"}
	for _, l := range layers {
		for _, lower := range l.may {
			at, ok := rank[lower]
			if !ok {
				t.Errorf("layer %s may import %s, which is not listed", l.dir, lower)
			}
			if at >= rank[l.dir] {
				t.Errorf("layer %s may import %s, which stands above it", l.dir, lower)
			}
			if slices.Contains(siblings, l.dir) && slices.Contains(siblings, lower) {
				t.Errorf("siblings: %s may import %s", l.dir, lower)
			}
		}
	}
}
