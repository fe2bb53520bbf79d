package bucket

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"kaas/internal/limits"
	"kaas/internal/objstore"
)

// KeepWindow as Options.Window leaves the restore window as the bucket has it.
const KeepWindow time.Duration = -1

// Options configure a Writer.
type Options struct {
	// Window is how long cuts stay restorable.
	Window time.Duration
	// Accept may refuse to continue the bucket's newest cut. It is called before the claim, so that a refused
	// volume deposes nobody, and again if the cut has changed by then.
	Accept func(*Cut) error
	// Broken, which may be nil, is told of a manifest that has gone from the writer's chain. A new chain follows.
	Broken func(error)
	// Salvage lets Claim go on if the newest cut cannot be read.
	Salvage bool
	// Force lets a copy of the volume claim. If another copy has the prefix, the term begins with an
	// empty cut. As in a salvage, its first commit may name any object.
	Force bool
	// Required is a cut that the bucket must have, or the zero value.
	Required LastCut
	// Installation names the cluster in Kubernetes, and is empty elsewhere.
	Installation string
	// Reserved, which may be nil, is told how many expired objects Collect has kept for another volume.
	Reserved func(objects int)
	// Clock measures durations; nil means time.Now, whose monotonic reading does not jump.
	Clock func() time.Time
}

type claimBody struct {
	ClusterID string `json:"clusterId"`
}

// claim is a claim in a listing.
type claim struct {
	Term
	objstore.Object
}

// listClaims returns the claims, ascending.
func listClaims(ctx context.Context, s objstore.Store) (claims []claim, err error) {
	objects, err := s.List(ctx, claimsPrefix, "")
	for _, o := range objects {
		if t, ok := parseTerm(o.Key[len(claimsPrefix):]); ok {
			claims = append(claims, claim{t, o})
		}
	}
	return claims, err
}

// survey is the listings that decide who may claim a bucket.
type survey struct {
	store     objstore.Store
	claims    []claim
	manifests []listed
}

func takeSurvey(ctx context.Context, s objstore.Store) (v survey, err error) {
	v.store = s
	if v.claims, err = listClaims(ctx, s); err == nil {
		v.manifests, err = listManifests(ctx, s, "")
	}
	return v, err
}

// newest returns the zero value if there is no manifest.
func (v survey) newest() (l listed) {
	if len(v.manifests) > 0 {
		l = v.manifests[len(v.manifests)-1]
	}
	return l
}

// top returns the highest term in use.
func (v survey) top() Term {
	if n := len(v.claims); n > 0 && v.claims[n-1].Compare(v.newest().Term) > 0 {
		return v.claims[n-1].Term
	}
	return v.newest().Term
}

// owner returns the cluster id of the newest manifest, or else of the highest claim.
func (v survey) owner(ctx context.Context) (clusterID string, found bool, err error) {
	if len(v.manifests) > 0 {
		m, err := (&decoder{headerOnly: true}).read(ctx, v.store, v.newest())
		if err != nil {
			return "", false, err
		}
		return m.clusterID, true, nil
	} else if len(v.claims) == 0 {
		return "", false, nil
	}
	c := v.claims[len(v.claims)-1]
	content, err := get(ctx, v.store, c.Key, 0, c.SizeBytes, limits.BucketNameBytes)
	if err != nil {
		return "", false, err
	}
	var body claimBody
	if content, err = unseal(content); err == nil {
		err = json.Unmarshal(content, &body)
	}
	if err != nil {
		return "", false, damaged(v.store, c.Key, err)
	}
	return body.ClusterID, true, nil
}

func random() uint32 {
	var b [4]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint32(b[:])
}

func errExhausted(s objstore.Store, t Term) error {
	return errorf(ErrDamaged, "no term can follow %s/%s; remove that object if kaas has not written it", s, t.claimKey())
}

// nextTerm returns the term of a new claim. One that takes the prefix from another volume has the
// next restore number, so that volume's archiver cannot claim it back.
func (v survey) nextTerm(takesOver bool) (Term, error) {
	top := v.top()
	switch {
	case takesOver && top.Restore < math.MaxUint32:
		return Term{top.Restore + 1, random(), 1, random()}, nil
	case !takesOver && top.Counter < math.MaxUint32:
		return Term{top.Restore, top.RestoreID, top.Counter + 1, random()}, nil
	}
	return Term{}, errExhausted(v.store, top)
}

func (o Options) takesOver(refusal error) bool { return o.Force && errors.Is(refusal, ErrOtherCopy) }

// Claim makes the volume at p the bucket's writer, and deposes the one before it.
func Claim(ctx context.Context, s objstore.Store, p Place, o Options) (_ *Writer, err error) {
	var m *manifest
	// read checks the volume against the bucket and brings m up to date.
	read := func() (v survey, err error) {
		if v, err = takeSurvey(ctx, s); err == nil {
			err = v.admit(ctx, p, o.Required)
		}
		if (err == nil || errors.Is(err, errBroken)) && !o.Force {
			err = cmp.Or(v.refuseCopy(p, o.Installation), err)
		}
		if err != nil || len(v.manifests) == 0 && m == nil || m != nil && m.name == v.newest().manifestName {
			return v, err
		}
		news := slices.DeleteFunc(slices.Clone(v.manifests), func(l listed) bool { return m != nil && l.Compare(m.name.CutID) <= 0 })
		if len(news) == 0 {
			return v, errGap(s, m.name.CutID)
		}
		if m, err = advance(ctx, s, m, news); errors.Is(err, ErrDamaged) {
			return v, classified{withRemedy(err), errBroken}
		} else if err != nil {
			return v, err
		} else if m.clusterID != p.ClusterID {
			return v, errOtherCluster(s, m.clusterID, p.ClusterID)
		} else if o.Accept != nil {
			err = o.Accept(m.cut)
		}
		return v, err
	}
	v, err := read()
	takesOver := o.takesOver(err)
	if err != nil && !takesOver && !o.salvages(err) {
		return nil, err
	}
	term, err := v.nextTerm(takesOver)
	if err != nil {
		return nil, err
	}
	if err := p.Record(s, term); err != nil {
		return nil, fmt.Errorf("cannot record the claim of %s on the volume: %w", s, err)
	}
	defer func() {
		if err != nil { // the term will never have a manifest, and attempts may go on for days
			err = errors.Join(err, p.forget(term))
		}
	}()
	w := newWriter(s, term, p.ClusterID, o)
	if err := w.putClaim(ctx); err != nil {
		return nil, err
	}
	// Only what is read after the claim includes everything that earlier terms have committed.
	v, err = read()
	w.restoring = o.Force || o.salvages(err)
	reserve := func() error { return v.reserveForLastWriter(ctx, nil) }
	if takesOver && o.takesOver(err) || o.salvages(err) {
		m, err = v.salvage(ctx, p.ClusterID)
	} else if o.Force && m != nil { // a term that is restoring does not count the last chain itself
		last := &m.history[len(m.history)-1]
		last.deltas = int(m.name.Number - last.start.Number)
	}
	if err == nil && takesOver {
		err = reserve()
	}
	if err == nil {
		err = v.updateOrigin(p, o, reserve)
	}
	if err != nil {
		return nil, err
	}
	w.place = &p
	return w.begin(ctx, m, v.newest())
}

// ClaimRestore takes the bucket from its cluster, to continue from the newest cut or from the
// newest one at or before a time. The caller commits that cut as its first. Later cuts stay restorable.
func ClaimRestore(ctx context.Context, s objstore.Store, at time.Time, o Options) (*Writer, error) {
	var m *manifest
	var t *timeline
	load := func() (v survey, err error) {
		v.store = s
		if v.manifests, err = listCuts(ctx, s); err != nil {
			return v, err
		}
		if t, err = readTimeline(ctx, s, v.manifests); err != nil {
			return v, err
		}
		list := v.manifests
		if !at.IsZero() {
			if list, err = t.upTo(at); err != nil {
				return v, err
			}
		}
		if m != nil && m.name == list[len(list)-1].manifestName {
			return v, nil
		}
		if m, err = advance(ctx, s, nil, list); err == nil && o.Accept != nil {
			err = o.Accept(m.cut)
		}
		return v, withRemedy(err)
	}
	v, err := load()
	if err == nil {
		v.claims, err = listClaims(ctx, s)
	}
	if err != nil {
		return nil, err
	}
	term, err := v.nextTerm(true)
	if err != nil {
		return nil, err
	}
	w := newWriter(s, term, m.clusterID, o)
	if err := w.putClaim(ctx); err != nil {
		return nil, err
	}
	// The old writer may have moved the window on, and may still delete what lies before it.
	if v, err = load(); err != nil {
		return nil, err
	}
	if err := v.reserveForLastWriter(ctx, m); err != nil {
		return nil, err
	}
	base := &manifest{header: t.head.header, cut: m.cut}
	base.ageMs = t.newest().ageMs
	w.restoring = true
	return w.begin(ctx, base, v.newest())
}

func (w *Writer) putClaim(ctx context.Context) error {
	body, err := json.Marshal(claimBody{w.clusterID})
	if err != nil {
		return err
	}
	content := seal(append(body, '\n'))
	return w.store.Put(ctx, w.term.claimKey(), bytes.NewReader(content), int64(len(content)))
}

// checkClaim returns the writer's claim if it is the highest.
func (w *Writer) checkClaim(ctx context.Context) (claim, error) {
	claims, err := listClaims(ctx, w.store)
	switch n := len(claims); {
	case err != nil:
		return claim{}, err
	case n > 0 && claims[n-1].Term == w.term:
		return claims[n-1], nil
	case n > 0 && claims[n-1].Compare(w.term) > 0:
		w.deposed = errorf(ErrDeposed, "another archiver, a backup or a restore has claimed %s", w.store)
	default:
		w.deposed = errorf(ErrDeposed, "%s/%s has disappeared; has somebody emptied the bucket?", w.store, w.term.claimKey())
	}
	return claim{}, w.deposed
}
