package budget

import "testing"

func TestDescriptorsAddUp(t *testing.T) {
	t.Parallel()
	for _, d := range []Descriptors{1024, 4096, 20_000, 1 << 20} {
		for _, partitions := range []int{0, int(d) / 3} {
			connections, enough := d.Connections(DescriptorUsers{Partitions: partitions, EventLoops: 2, Bucket: true})
			logs := max(d.LogFiles()*5/4, partitions)
			sum := connections + logs + d.CacheFiles() + d.ArchiverFiles() + d.HTTPConnections()
			if !enough || sum+64 > int(d) {
				t.Errorf("limit %d, %d partitions: %d are planned, enough is %v", d, partitions, sum, enough)
			}
		}
	}
	if got, _ := Descriptors(20_000).Connections(DescriptorUsers{Partitions: 1000}); got < 10_000 {
		t.Errorf("20,000 descriptors allow %d connections", got)
	}
	if got, enough := Descriptors(1024).Connections(DescriptorUsers{Partitions: 2000}); got != 128 || enough {
		t.Errorf("too many partitions: %d connections, enough is %v", got, enough)
	}
	if got, enough := Descriptors(0).Connections(DescriptorUsers{Partitions: 2000}); got != 0 || !enough {
		t.Errorf("no limit: %d connections, enough is %v", got, enough)
	}
}
