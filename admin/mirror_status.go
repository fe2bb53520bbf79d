package admin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/mirror/report"
)

// asksMirrorStatus reports whether the description of a resource gets the entry mirror.status. The
// entry can be larger than other clients expect, so it is only for requests that name it.
func (a *Admin) asksMirrorStatus(resource *kmsg.DescribeConfigsRequestResource) bool {
	return a.MirrorReport != nil &&
		resource.ResourceType == kmsg.ConfigResourceTypeBroker && resource.ResourceName != "" &&
		slices.Contains(resource.ConfigNames, report.Key)
}

func (a *Admin) refreshMirror(resource *kmsg.DescribeConfigsRequestResource) {
	if a.MirrorFresh != nil && slices.Contains(resource.ConfigNames, report.FreshKey) {
		a.MirrorFresh()
	}
}
