package docs

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"

	"kaas/internal/testkit/testutil"
)

func TestStorageClassesOfTheGuide(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/brokers.md")
	testutil.Must(t, err)
	scheme := runtime.NewScheme()
	testutil.Must(t, storagev1.AddToScheme(scheme))
	decoder := serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDeserializer()

	classes := map[string]storagev1.StorageClass{}
	for _, block := range regexp.MustCompile("```yaml\n([^`]*kind: StorageClass[^`]*)```").FindAllSubmatch(guide, -1) {
		var class storagev1.StorageClass
		_, _, err := decoder.Decode(block[1], nil, &class)
		testutil.Must(t, err)
		classes[class.Provisioner] = class
		if !strings.Contains(string(guide), "storage.className="+class.Name+" ") {
			t.Errorf("the guide does not install with the class %q", class.Name)
		}
	}
	ceph := classes["rook-ceph.cephfs.csi.ceph.com"]
	if ceph.Parameters["kernelMountOptions"] != "recover_session=clean" {
		t.Errorf("CephFS has the parameters %v", ceph.Parameters)
	}
	nfs := classes["nfs.csi.k8s.io"]
	if !slices.Contains(nfs.MountOptions, "hard") || !slices.Contains(nfs.MountOptions, "nfsvers=4.2") {
		t.Errorf("NFS has the options %v", nfs.MountOptions)
	}
}
