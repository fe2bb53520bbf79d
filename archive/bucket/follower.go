package bucket

import (
	"context"

	"kaas/internal/objstore"
)

// Follower reads the cuts that a volume's archivers commit. It belongs to one goroutine.
type Follower struct {
	store     objstore.Store
	place     Place
	newest    *manifest // that was read
	committed *Cut
}

// NewFollower makes no request.
func NewFollower(s objstore.Store, p Place) *Follower { return &Follower{store: s, place: p} }

// Poll returns the newest cut that is known to be committed, or nil if none is. Without news it returns the
// same cut again, after one request. A bucket that another volume has taken over is an ErrRefused.
func (f *Follower) Poll(ctx context.Context) (*Cut, error) {
	news, err := f.listNews(ctx)
	if err != nil {
		return nil, err
	}
	if len(news) > 0 {
		terms, err := f.place.Terms()
		if err == nil {
			err = survey{store: f.store, manifests: news}.compare(ctx, f.place, terms, LastCut{})
		}
		if err != nil {
			return nil, err
		}
	}
	m, err := advance(ctx, f.store, f.newest, news)
	if err != nil || m == nil {
		return nil, err
	} else if m.clusterID != f.place.ClusterID {
		return nil, errOtherCluster(f.store, m.clusterID, f.place.ClusterID)
	} else if f.newest = m; m.cut == f.committed {
		return m.cut, nil
	}
	// Whoever claims after this listing will load this manifest or a later one.
	claims, err := listClaims(ctx, f.store)
	switch n := len(claims); {
	case err != nil:
		return nil, err
	case n > 0 && claims[n-1].Term == m.name.Term:
		f.committed = m.cut
	case n > 0 && claims[n-1].Restore > m.name.Term.Restore:
		return nil, errReplaced(f.store)
	}
	return f.committed, nil
}

// listNews returns the manifests after the newest one that was read. If that one has gone, as from a bucket
// that was emptied, its cut no longer counts.
func (f *Follower) listNews(ctx context.Context) ([]listed, error) {
	if f.newest != nil {
		list, err := listManifests(ctx, f.store, manifestsPrefix+f.newest.name.CutID.String())
		if err != nil {
			return nil, err
		} else if len(list) > 0 && list[0].manifestName == f.newest.name {
			return list[1:], nil
		}
		f.newest, f.committed = nil, nil
	}
	return listManifests(ctx, f.store, "")
}
