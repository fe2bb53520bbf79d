package bucket

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"kaas/internal/objstore"
	"kaas/meta/lineage"
)

// This file decides whether a volume may write to a prefix, and words the refusals.

// Check returns the refusal that Claim would, and writes nothing. required is Options.Required.
func Check(ctx context.Context, s objstore.Store, p Place, required LastCut) error {
	v, err := takeSurvey(ctx, s)
	if err != nil {
		return err
	}
	return v.admit(ctx, p, required)
}

// witness returns the newest cut's mark, and that of the newest cut in one of the volume's terms.
func (v survey) witness(ctx context.Context, p Place, terms []Term) (w lineage.Witness, err error) {
	var own listed
	for _, l := range v.manifests {
		w.NewestMs = max(w.NewestMs, l.timeMs)
		if slices.Contains(terms, l.Term) {
			own = l
		}
	}
	for _, l := range slices.Compact([]listed{own, v.newest()}) {
		if l.Number > 0 {
			w.Marks = append(w.Marks, lineage.Mark{Run: l.Term.String(), TimeMs: l.timeMs})
		}
	}
	if own.Number > 0 && own.CutID == v.newest().CutID {
		w.ClusterID = p.ClusterID // the manifest may be damaged, and its owner may salvage it
		return w, nil
	}
	w.ClusterID, _, err = v.owner(ctx)
	return w, err
}

// compare refuses a volume that does not continue the bucket's history.
func (v survey) compare(ctx context.Context, p Place, terms []Term, required LastCut) error {
	w, err := v.witness(ctx, p, terms)
	if err != nil {
		return err
	}
	volume := lineage.Volume{ClusterID: p.ClusterID, Reached: p.reached, ConfirmedMs: required.TimeMs}
	relation, lacking, err := lineage.Compare(volume, w)
	if err != nil {
		return err
	}
	switch relation {
	case lineage.EmptyVolume:
		return errEmptyVolume(v.store)
	case lineage.Foreign:
		return errOtherCluster(v.store, w.ClusterID, p.ClusterID)
	case lineage.OlderVolume:
		return errOlderVolume(v.store, lacking)
	case lineage.Diverged:
		newest := v.newest().Term
		if newest.Restore > 0 && len(terms) > 0 && !slices.ContainsFunc(terms, newest.sameRestore) {
			return errReplaced(v.store)
		}
		return errOtherVolume(v.store)
	case lineage.EmptyWitness:
		return errOlderBucket(v.store, required, "has no backup")
	case lineage.OlderWitness:
		return errOlderBucket(v.store, required, "lacks the last cut")
	}
	return nil
}

// admit adds what only a claim must know to compare.
func (v survey) admit(ctx context.Context, p Place, required LastCut) error {
	terms, err := p.Terms()
	if err != nil {
		return err
	}
	if err := v.compare(ctx, p, terms, required); err != nil {
		return err
	}
	newest := v.newest()
	if !v.top().sameRestore(newest.Term) {
		return errReplaced(v.store)
	}
	if len(v.manifests) == 0 && len(v.claims) == 0 {
		return v.checkUnused(ctx)
	}
	for _, c := range v.claims {
		if c.Compare(newest.Term) <= 0 || !slices.Contains(terms, c.Term) {
			continue
		}
		committed, err := p.hasCommitted(c.Term)
		if err != nil {
			return err
		}
		if committed {
			return errorf(errBroken, "the manifests %s/%s%s/* are missing. Bring them back. %s",
				v.store, manifestsPrefix, c.Term, salvageAdvice)
		}
	}
	if required.Elsewhere(v.store) {
		return v.checkCopy(ctx, required)
	}
	return nil
}

// checkCopy refuses a new prefix unless it has everything. The old one is about to be given up.
func (v survey) checkCopy(ctx context.Context, required LastCut) error {
	m, err := advance(ctx, v.store, nil, v.manifests)
	if errors.Is(err, ErrDamaged) {
		return errOlderBucket(v.store, required, fmt.Sprintf("is incomplete (%v)", err))
	}
	if err != nil {
		return err
	}
	for _, p := range m.cut.Partitions {
		if p.State() != Current {
			return errOlderBucket(v.store, required, "has a stale backup of "+p.Name)
		}
	}
	absent, _, err := FindMissing(ctx, v.store, m.cut)
	if len(absent) > 0 {
		first := slices.MinFunc(slices.Collect(maps.Keys(absent)), ObjectID.compare)
		fault := fmt.Sprintf("lacks %d objects, such as %s", len(absent), first.Key())
		return errOlderBucket(v.store, required, fault)
	}
	return err
}

// checkUnused refuses records without claims and manifests, which a new writer would delete as orphans.
func (v survey) checkUnused(ctx context.Context) error {
	for kind := KindPack; kind <= KindSegment; kind++ {
		objects, err := listObjects(ctx, v.store, kind)
		if err != nil {
			return err
		} else if len(objects) == 0 {
			continue
		}
		if claims, err := listClaims(ctx, v.store); err != nil || len(claims) > 0 {
			return errors.Join(err, errorf(ErrDeposed, "another archiver has just claimed %s", v.store))
		}
		return errorf(ErrDamaged, "%s has records, such as %s, but its claims and manifests are "+
			"missing. Bring them back, or give this cluster another prefix", v.store, objects[0].Key())
	}
	return nil
}

func formatMs(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }

func forceAdvice(s objstore.Store) string {
	return fmt.Sprintf("If this volume is the one to keep, take the prefix with kaas backup "+
		"--force %s; the other's cuts stay restorable for the restore window", s)
}

func errEmptyVolume(s objstore.Store) error {
	return errorf(ErrRefused, "%s holds the backup of a cluster. If its volume is not mounted, "+
		"mount it. If it is lost, run kaas restore %[1]s with this configuration. "+
		"For a new cluster, set object.storage.url to a prefix of its own", s)
}

func errOtherCluster(s objstore.Store, theirs, ours string) error {
	return errorf(ErrOtherCluster, "%s belongs to cluster %.100q, and this is cluster %q. "+
		"Give this cluster a prefix of its own (the one it had, if it has tiered records), "+
		"or bring that one back into empty log directories with kaas restore", s, theirs, ours)
}

func errReplaced(s objstore.Store) error {
	return errorf(ErrOtherCopy, "kaas backup --force or kaas restore has claimed %s for another "+
		"volume. Use that cluster, or run the restore again if it did not finish. %s",
		s, forceAdvice(s))
}

func errOtherVolume(s objstore.Store) error {
	return errorf(ErrOtherCopy, "the newest cut in %s was written from another volume, and one of "+
		"the two is a clone, a snapshot or a copy. Use the other, or bring it back into empty log "+
		"directories with kaas restore. %s", s, forceAdvice(s))
}

func errOlderVolume(s objstore.Store, lacking lineage.Mark) error {
	return errorf(ErrOlderVolume, "%s has a cut of %s, which this volume has not made: it is an "+
		"older copy, such as a snapshot. Mount the current volume, or bring it back into empty log "+
		"directories with kaas restore. %s", s, formatMs(lacking.TimeMs), forceAdvice(s))
}

func errOlderBucket(s objstore.Store, required LastCut, fault string) error {
	remedy := "Correct the endpoint or the account, or bring the objects back"
	if required.Elsewhere(s) {
		remedy = "Correct object.storage.url, or stop the brokers and copy all objects of that prefix"
	}
	return errorf(ErrRefused, "%s %s. This volume made its last cut into %s at %s, and tiering "+
		"needs all records in one prefix. %s. If no tiered segment is missing there, "+
		"kaas backup --force %[1]s goes on with it as it is",
		s, fault, required.URL, formatMs(required.TimeMs), remedy)
}
