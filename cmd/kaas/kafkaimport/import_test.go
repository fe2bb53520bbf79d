package kafkaimport

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/layout"
	"kaas/meta/config"
	"kaas/meta/settingsfile"
)

// outcome is what a dry run says. It fails the test if that changes a file, or if a refusal does.
func outcome(t *testing.T, properties string, dirs ...string) string {
	t.Helper()
	options := Options{Dirs: dirs, DryRun: true}
	if properties != "" {
		options.Config = filepath.Join(t.TempDir(), "server.properties")
		write(t, []byte(properties), options.Config)
	}
	before := contents(t, dirs...)
	result, err := Run(options)
	if err != nil {
		options.DryRun = false
		_, err = Run(options)
	}
	if contents(t, dirs...) != before {
		t.Error("the directories were changed")
	}
	if result == nil {
		return fmt.Sprint("refused: ", err)
	}
	return "accepted\n" + strings.Join(append(result.Resources, result.Warnings...), "\n")
}

func TestRecords(t *testing.T) {
	begin, end, abort := record(23, 0), record(24, 0), record(25, 0)
	keep := topicConfig("flush.ms", "5")
	keys := strings.Repeat("k", 32)
	quota := func(remove int8) []byte {
		return record(14, 0, []byte{2}, "client-id", nil, nil, "consumer_byte_rate", 1e7, remove)
	}
	type records = [][]byte
	for name, c := range map[string]struct {
		records    records
		properties string
		want       []string
	}{
		"plain":               {nil, "", []string{`KafkaTopic "orders" id=` + ordersID.String() + " partitions=1", `log.retention.ms="-1"`}},
		"committed":           {records{begin, keep, end}, "", []string{` flush.ms="5"`}},
		"aborted":             {records{begin, keep, abort}, "", []string{"accepted", `!flush.ms="5"`}},
		"uncommitted":         {records{begin, record(9, 0, ordersID)}, "", []string{`KafkaTopic "orders"`, "not committed"}},
		"end alone":           {records{end}, "", []string{"refused", "out of order"}},
		"removed key":         {records{keep, topicConfig("flush.ms", nil)}, "", []string{"accepted", `!flush.ms="5"`}},
		"removed topic":       {records{record(9, 0, ordersID)}, "", []string{"!KafkaTopic", "orders-0 belongs to no topic"}},
		"recreated topic":     {records{keep, record(9, 0, ordersID), record(2, 0, "orders", otherID), record(3, 2, 0, otherID, []int32{7})}, "", []string{otherID.String(), `!"5"`}},
		"topic twice":         {records{record(2, 0, "orders", otherID), record(3, 0, 0, otherID, []int32{7})}, "", []string{"refused", "damaged"}},
		"path as a name":      {records{record(2, 0, "../x", otherID)}, "", []string{"refused", "damaged"}},
		"missing partition":   {records{record(3, 1, 1, ordersID, []int32{7})}, "", []string{"refused", "orders-1"}},
		"new version":         {records{record(2, 1, "x", otherID)}, "", []string{"refused", "version 1 of TopicRecord"}},
		"new unused version":  {records{record(20, 9)}, "", []string{"accepted"}},
		"new type":            {records{record(99, 0)}, "", []string{"refused", "type 99"}},
		"truncated record":    {records{record(2, 0, "x")}, "", []string{"refused", "truncated"}},
		"second broker":       {records{record(0, 4, 8)}, "", []string{"refused", "broker 8", "docs/mirroring.md"}},
		"former broker":       {records{record(0, 4, 8), record(1, 0, 8)}, "", []string{"accepted"}},
		"other controller":    {records{record(27, 0, 9)}, "", []string{"refused", "controller 9"}},
		"reassigned":          {records{record(5, 2, 0, ordersID, []byte{1, 2, 5}, []int32{8})}, "", []string{"refused", "replicas [8]"}},
		"ZooKeeper migration": {records{record(21, 0, int8(1))}, "", []string{"refused", "ZooKeeper"}},
		"tiered":              {records{topicConfig("remote.storage.enable", "TRUE")}, "", []string{"refused", "tiered"}},
		"unknown key":         {records{topicConfig("no.such.key", "1")}, "", []string{"accepted", `"no.such.key" is left out`}},
		"unusable retention":  {records{topicConfig("retention.ms", "long")}, "", []string{"refused", "retention.ms"}},
		"static retention":    {nil, "log.retention.hours=1000\nlog.cleanup.policy=compact", []string{`log.retention.ms="3600000000"`, `log.cleanup.policy="compact"`}},
		"unknown policy":      {records{topicConfig("retention.ms", "5")}, "", []string{"refused", "log.cleanup.policy", "--config"}},
		"known policy":        {records{topicConfig("retention.ms", "5")}, "node.id=7", []string{"accepted", ` retention.ms="5"`}},
		"default retention":   {nil, "node.id=7", []string{"accepted", "!KafkaBrokerConfig"}},
		"dynamic retention":   {records{record(4, 0, int8(4), "", "log.retention.ms", "9")}, "log.retention.hours=1", []string{`log.retention.ms="9"`}},
		"other node's file":   {nil, "node.id=8", []string{"refused", "node.id 8"}},
		"password":            {records{record(4, 0, int8(4), "7", "listener.name.a.ssl.key.password", "hunter2")}, "", []string{"left out", "!hunter2"}},
		"share group key":     {records{record(4, 0, int8(32), "g", "share.auto.offset.reset", "earliest")}, "", []string{"accepted", `share.auto.offset.reset="earliest"`, "!left out"}},
		"credential":          {records{record(11, 0, "a", int8(1), "salt", keys, keys, 4096)}, "", []string{`KafkaUser "a" credentials=SCRAM-SHA-256 `}},
		"removed credential":  {records{record(11, 0, "a", int8(1), "salt", keys, keys, 4096), record(22, 0, "a", int8(1))}, "", []string{"accepted", "!KafkaUser"}},
		"ACL":                 {records{acl(2, "User:CN=a", "*", 3)}, "", []string{`KafkaUser "CN=a" credentials=none acls=1`}},
		"removed ACL":         {records{acl(2, "User:a", "*", 3), record(19, 0, otherID)}, "", []string{"accepted", "!KafkaUser"}},
		"ACL on a token":      {records{acl(6, "User:a", "*", 3)}, "", []string{"accepted", "left out"}},
		"ACL of a group":      {records{acl(2, "Group:a", "*", 3)}, "node.id=7", []string{"accepted", `"Group:a"`, "left out"}},
		"ACL that closes":     {records{acl(2, "Group:a", "*", 3)}, "allow.everyone.if.no.acl.found=true", []string{"refused", `"Group:a"`}},
		"denied range":        {records{acl(2, "User:a", "127.0.0.0/8", 2)}, "", []string{"accepted", "acls=1", "!127.0.0.0/8"}},
		"malformed subnet":    {records{acl(2, "User:a", "127.0.0.0/33", 3)}, "", []string{"refused", "not a valid subnet"}},
		"host name":           {records{acl(2, "User:a", "app.example", 2)}, "", []string{"accepted", "acls=1", "matches no client"}},
		"quota":               {records{quota(0)}, "", []string{`KafkaQuota "clients/<default>" consumer_byte_rate="10000000"`}},
		"removed quota":       {records{quota(0), quota(1)}, "", []string{"accepted", "!KafkaQuota"}},
	} {
		t.Run(name, func(t *testing.T) { has(t, outcome(t, c.properties, kafkaDir(t, c.records...)), c.want...) })
	}
}

func TestFiles(t *testing.T) {
	log := batches(t, 0, basics()...)
	next := batches(t, 4, topicConfig("flush.ms", "5"))
	whole := batches(t, 0, append(basics(), nil)...)
	type files = map[string][]byte // nil removes one
	for name, c := range map[string]struct {
		files files
		want  []string
	}{
		"two segments":        {files{segment(4): next}, []string{`flush.ms="5"`}},
		"snapshot in segment": {files{snapshot(4): whole, segment(0): slices.Concat(log, next)}, []string{`flush.ms="5"`}},
		"snapshot alone":      {files{snapshot(2): []byte("old"), snapshot(4): whole, snapshot(9) + ".part": {1}, segment(0): nil, segment(4): next}, []string{`flush.ms="5"`}},
		"unfinished snapshot": {files{snapshot(4): log}, []string{"refused", "incomplete"}},
		"lost snapshot":       {files{segment(0): nil, segment(4): next}, []string{"refused", "offset 0 is missing"}},
		"lost segment":        {files{segment(6): {}}, []string{"refused", "ends at offset 4"}},
		"torn write":          {files{segment(4): next[:len(next)-3]}, []string{"unfinished write", `!"5"`}},
		"torn in the middle":  {files{segment(0): slices.Concat(log, next[:20]), segment(4): next}, []string{"refused"}},
		"other voter":         {files{layout.KafkaMetadataName + "/quorum-state": []byte(`{"leaderId":7,"currentVoters":[{"voterId":3}]}`)}, []string{"refused", "controller 3"}},
		"ZooKeeper":           {files{"meta.properties": []byte("version=0\nbroker.id=7\n")}, []string{"refused", "ZooKeeper mode"}},
		"no log directory":    {files{"meta.properties": nil}, []string{"refused", "no meta.properties"}},
		"kaas's":              {files{"resources/a.yaml": {}}, []string{"refused", "resources of kaas"}},
		"other topic id":      {files{"orders-0/partition.metadata": []byte("topic_id: " + otherID.String())}, []string{"refused", "topic id"}},
		"swap":                {files{ordersSegment + ".swap": {}}, []string{"refused", "compaction"}},
		"format v1":           {files{ordersSegment: {11: 30, 16: 1}}, []string{"refused", "format v1"}},
		"compact by default":  {files{layout.CleanedToName: []byte("0\n1\norders 0 5\n")}, []string{"refused", "--config"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := kafkaDir(t)
			for name, content := range c.files {
				if content == nil {
					must(t, os.Remove(filepath.Join(dir, name)))
				} else {
					write(t, content, dir, name)
				}
			}
			has(t, outcome(t, "", dir), c.want...)
		})
	}
}

// A flipped bit never passes for the end of the log.
func TestDamageIsRefused(t *testing.T) {
	dir, log := kafkaDir(t), batches(t, 0, basics()...)
	var epochs []int // the only bytes that nothing checks
	for n := range basics() {
		at := len(batches(t, 0, basics()[:n]...)) + 12
		epochs = append(epochs, at, at+1, at+2, at+3)
	}
	for at := range log {
		damaged := slices.Clone(log)
		damaged[at] ^= 0x10
		write(t, damaged, dir, segment(0))
		if _, err := Run(Options{Dirs: []string{dir}, DryRun: true}); err == nil && !slices.Contains(epochs, at) {
			t.Errorf("damage at byte %d is accepted", at)
		}
	}
}

func TestRunningBrokerIsRefused(t *testing.T) {
	dir := kafkaDir(t)
	lock, err := vfs.OS.Lock(filepath.Join(dir, layout.LockName))
	must(t, err)
	has(t, outcome(t, "", dir), "refused", "a broker is running")
	must(t, lock.Unlock())
	has(t, outcome(t, "", dir), "accepted")
}

func TestACLsRecordTheAuthorizer(t *testing.T) {
	dir := kafkaDir(t, acl(2, "User:a", "*", 3))
	_, err := Run(Options{Dirs: []string{dir}})
	must(t, err)
	record, err := settingsfile.Read(vfs.VolumeAt(vfs.OS, dir), dir)
	must(t, err)
	if record["authorizer.class.name"] != config.StandardAuthorizer {
		t.Errorf("the import has recorded %v", record)
	}
}

func TestLoginsRecordTheListeners(t *testing.T) {
	const listeners = "SASL_PLAINTEXT://:9092"
	dir, file := kafkaDir(t), filepath.Join(t.TempDir(), "server.properties")
	must(t, os.WriteFile(file, []byte("log.dirs="+dir+"\nlisteners="+listeners), 0o600))
	_, err := Run(Options{Dirs: []string{dir}, Config: file})
	must(t, err)
	record, err := settingsfile.Read(vfs.VolumeAt(vfs.OS, dir), dir)
	must(t, err)
	if record[settingsfile.ListenersKey] != listeners {
		t.Errorf("the import has recorded %v", record)
	}
}

func TestSeveralDirectories(t *testing.T) {
	metadata, first, second := formatted(t), formatted(t, layout.RecoveryPointName), formatted(t, layout.RecoveryPointName, ordersSegment)
	write(t, batches(t, 0, basics()...), metadata, segment(0))
	has(t, outcome(t, "", first, second), "refused", "metadata.log.dir")
	has(t, outcome(t, "", metadata), "refused", "only metadata")
	has(t, outcome(t, "", metadata, first), "refused", "orders-0")
	has(t, outcome(t, "", metadata, second, second), "refused", "same directory")
	has(t, outcome(t, "", metadata, second, formatted(t, ordersSegment)), "refused", "same partition")
	result, err := Run(Options{Dirs: []string{metadata, first, second}})
	must(t, err)
	if !slices.Equal(result.LogDirs, []string{first, second}) {
		t.Errorf("log.dirs: %v", result.LogDirs)
	}
	has(t, contents(t, first), "/resources/kafkatopic-orders.yaml", "topicId: "+ordersID.String(), " "+second+"\n")

	store, err := logstore.Open(t.Context(), logstore.Options{Clock: func() time.Time { return time.UnixMilli(1) }, Dirs: []string{second, first}, BrokerID: 7})
	must(t, err)
	defer func() { must(t, store.Close(context.Background())) }()
	if id, err := store.NextProducerID(); id != 3000 || err != nil || len(store.All()) != 1 {
		t.Errorf("next producer id %d (%v), %d partitions", id, err, len(store.All()))
	}
}

func TestInterruptedImportIsRepeated(t *testing.T) {
	var results []string
	for done := range len((&plan{node: &node{}}).steps()) + 1 {
		dir := kafkaDir(t)
		write(t, []byte("version=1\nnode.id=7\n"), dir, "meta.properties")
		write(t, []byte("half"), dir, stagingName, "stale.yaml")
		options := Options{Dirs: []string{dir}}
		p, err := newPlan(options, true)
		must(t, err)
		for _, step := range p.steps()[:done] {
			must(t, step())
		}
		if !p.node.home.has(layout.ResourcesName) {
			_, err := logstore.Open(t.Context(), logstore.Options{Dirs: options.Dirs, BrokerID: 7})
			has(t, fmt.Sprint(err), "kaas import kafka")
		}
		_, err = Run(options)
		must(t, err)
		if results = append(results, contents(t, dir)); results[done] != results[0] {
			t.Errorf("after %d steps:\n%s\nwithout a crash:\n%s", done, results[done], results[0])
		}
	}
	has(t, results[0], "/"+layout.ImportedMetadataName+"/", "keeps Apache Kafka from starting", "!stale", "!"+stagingName)
}

// FuzzMetadata puts one record into a valid batch, and raw bytes after it.
func FuzzMetadata(f *testing.F) {
	for _, seed := range append(basics(), topicConfig("a", "b"), acl(2, "User:a", "*", 3), record(23, 0),
		record(5, 2, 0, ordersID, []byte{1, 2, 5}, []int32{7}), record(11, 0, "a", int8(1), "s", "k", "k", 4096),
		record(14, 0, []byte{2}, "user", "a", nil, "request_percentage", 1.5, int8(0))) {
		f.Add(seed, batches(f, 5, record(24, 0)))
	}
	dir := kafkaDir(f)
	f.Fuzz(func(t *testing.T, value, tail []byte) {
		if len(value)%2 == 0 { // the other half keeps a torn tail
			tail = testutil.RepairBatches(tail)
		}
		write(t, append(batches(t, 0, append(basics(), value)...), tail...), dir, segment(0))
		p, err := newPlan(Options{Dirs: []string{dir}}, true)
		if err != nil {
			return
		}
		for _, file := range p.files {
			if strings.Contains(file.name, "/") || len(file.name) > 255 {
				t.Errorf("file name %q", file.name)
			}
		}
	})
}
