package azurestore

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"kaas/archive/httpstore"
	"kaas/internal/objstore"
)

// pageBlobs is a fifth of what Azure allows, because the SDK holds a whole page in memory twice.
const pageBlobs int32 = 1000

// page is one response of List Blobs. Only an empty marker ends a listing: Azure may return few
// blobs or none before that.
type page struct {
	blobs  []*container.BlobItem
	marker string
}

// List has the server begin at the key, so the blobs before it cost nothing.
func (s *store) List(ctx context.Context, prefix, after string) ([]objstore.Object, error) {
	var start, marker string
	if after > prefix && strings.HasPrefix(after, prefix) {
		start = s.url.Prefix + after
	}
	found := httpstore.Listing{URL: s.url, Prefix: prefix, After: after, Limits: s.limits}
	for {
		p, err := s.listPage(ctx, prefix, start, marker)
		if err != nil {
			return nil, err
		}
		for _, b := range p.blobs {
			if err := found.Add(*b.Name, *b.Properties.ContentLength, *b.Properties.LastModified); err != nil {
				return nil, err
			}
		}
		if p.marker == "" {
			return found.Sorted(), nil
		}
		next := p.nextMarker(start)
		if next == marker {
			return nil, found.Truncated()
		}
		marker = next
	}
}

// nextMarker skips to start on a server that has ignored startFrom, if its marker is plainly the
// last name of the page. Older versions of Azurite do both. Azure's markers are opaque.
func (p page) nextMarker(start string) string {
	if len(p.blobs) > 0 && p.marker == *p.blobs[len(p.blobs)-1].Name {
		return max(p.marker, start)
	}
	return p.marker
}

func (s *store) listPage(ctx context.Context, prefix, start, marker string) (page, error) {
	options := &container.ListBlobsFlatOptions{MaxResults: new(pageBlobs)}
	if whole := s.url.Prefix + prefix; whole != "" {
		options.Prefix = &whole
	}
	if marker != "" {
		options.Marker = &marker
	} else if start != "" {
		ctx = context.WithValue(ctx, startFromKey{}, start)
	}
	var response container.ListBlobsFlatResponse
	err := s.send(ctx, objstore.OpList, prefix, func(client *container.Client) (err error) {
		response, err = client.NewListBlobsFlatPager(options).NextPage(ctx)
		return err
	})
	if err != nil {
		return page{}, err
	}
	// Any web server answers 200, and that must not pass for an empty container.
	if response.Segment == nil {
		return page{}, s.noListing()
	}
	p := page{blobs: slices.DeleteFunc(response.Segment.BlobItems, isDirectory)}
	if slices.ContainsFunc(p.blobs, isIncomplete) {
		return page{}, s.noListing()
	}
	if response.NextMarker != nil {
		p.marker = *response.NextMarker
	}
	return p, nil
}

func (s *store) noListing() error {
	err := httpstore.SetupError(s.url, "the server's answer is no listing of blobs; check %s",
		s.settings.addressVariables())
	return httpstore.WithOutlook(err, httpstore.LikelySetup)
}

// isDirectory recognizes the entries that an account with a hierarchical namespace adds.
func isDirectory(b *container.BlobItem) bool {
	return b.Properties != nil && b.Properties.ResourceType != nil && *b.Properties.ResourceType == "directory"
}

func isIncomplete(b *container.BlobItem) bool {
	return b.Name == nil || b.Properties == nil || b.Properties.ContentLength == nil ||
		b.Properties.LastModified == nil
}

type startFromKey struct{}

// startFromPolicy adds the context's startFrom to a request before it is signed. The flat pager of
// azblob 1.8.0 has an option of that name, but does not send it.
type startFromPolicy struct{}

func (startFromPolicy) Do(request *policy.Request) (*http.Response, error) {
	raw := request.Raw()
	if start, ok := raw.Context().Value(startFromKey{}).(string); ok {
		raw.URL.RawQuery += "&startFrom=" + strings.ReplaceAll(url.QueryEscape(start), "+", "%20")
	}
	return request.Next()
}
