/*
 * Claims, restore, deletion and eviction of docs/dev/formats/bucket.md.
 *
 * Terms 1 and 2 are archivers of one volume. Term 3 is a restore to any cut of the history, which goes on
 * as the archiver of the new volume. A leader of the old volume evicts what a cut has. Each of them may
 * pause or stop for ever before any request, which covers requests that arrive late. The model checks that
 *
 *   - every cut in the newest manifest's history exists and has all its objects;
 *   - what the leader has evicted is in the newest cut, until a restore replaces the volume.
 *
 * Each "#ifdef BROKEN_" removes one rule. tools/model/check expects a violation for each.
 */
#define RESTORE 3
#define MANIFESTS 7	/* number 0 is there at the start; term t writes 2t-1 and 2t */
#ifndef WITHOUT
#define WITHOUT 0	/* a term that does not run */
#endif

/* Sets are bit masks. Object 0 is in manifest 0 and may expire. Term t uploads object t. */
#define bit(i) (1 << (i))
#define termOf(m) (((m) + 1) / 2)
#define RESTORED (2 * RESTORE - 1)

byte claims, objects = bit(0), manifests = bit(0), evicted;
byte names[MANIFESTS], holds[MANIFESTS], history[MANIFESTS];
byte newest;
hidden byte i;

#define deposed(t) (claims >> ((t) + 1) != 0)

inline check() {
	assert((history[newest] & ~manifests) == 0);
	for (i : 0 .. MANIFESTS - 1) {
		assert(!(history[newest] & bit(i)) || (names[i] & ~objects) == 0)
	}
	assert(newest >= RESTORED || (evicted & ~names[newest]) == 0)
}

/* An archiver continues the newest cut. A restore chooses one of the history. */
inline load() {
	atomic {
		past = history[newest];
		m = newest;
		if
		:: t == RESTORE -> select (m : 0 .. MANIFESTS - 1); if :: past & bit(m) :: else -> m = newest fi
		:: else
		fi;
		cut = names[m];
		m = 0
	}
}

proctype writer(byte t) {
	byte cut, past, held, m, round, doomed, expired;
#if defined(BROKEN_LOAD_BEFORE_CLAIM)
	if :: t != RESTORE -> load(); claims = claims | bit(t) :: else -> claims = claims | bit(t); load() fi;
#elif defined(BROKEN_RESTORE_LOADS_BEFORE_CLAIM)
	if :: t == RESTORE -> load(); claims = claims | bit(t) :: else -> claims = claims | bit(t); load() fi;
#else
	claims = claims | bit(t);
	load();
#endif
	atomic {
		if :: deposed(t) -> goto done :: else fi;
		objects = objects | bit(t);
		held = bit(t)
	}
next:
	atomic {
		m = 2 * t - 1 + round;
		if
		:: m != RESTORED && held -> cut = cut | held; held = 0
		:: true
		fi;
		if
		:: m != RESTORED && (cut & bit(0)) -> cut = cut & ~bit(0)	/* retention */
		:: true
		fi;
		do
		:: past -> past = past & (past - 1)	/* the oldest cut leaves the window */
		:: break
		od;
		past = past | bit(m);
		d_step {
			names[m] = cut; holds[m] = held; history[m] = past;
			manifests = manifests | bit(m);
			newest = (m > newest -> m : newest);
			check()
		}
	}
#ifndef BROKEN_COMMIT_WITHOUT_LISTING
	if :: deposed(t) -> goto done :: else fi;
#endif
	d_step {
		m = 0;
		do :: past & bit(m) -> break :: else -> m++ od;	/* the floor */
		expired = manifests & (bit(m) - 1);
		doomed = objects & ~names[m];
#ifndef BROKEN_DELETE_LATER_UPLOADS
		doomed = doomed & (bit(termOf(m) + 1) - 1);
#endif
#ifndef BROKEN_DELETE_HELD
		doomed = doomed & ~holds[m];
#endif
#ifndef BROKEN_DELETE_RESTORED
		doomed = doomed & ~((past & bit(RESTORED)) -> names[RESTORED] : 0);
#endif
		m = 0
	}
	d_step {
		manifests = manifests & ~expired;
		objects = objects & ~doomed;
		expired = 0; doomed = 0;
		check()
	}
	if :: (t == 1 || t == RESTORE && WITHOUT != 0) && round == 0 -> round++; goto next :: else fi;
done:
	atomic { cut = 0; past = 0; held = 0; m = 0; round = 0 }
}

proctype leader() {
	byte m;
	atomic { newest < RESTORED && (names[newest] & ~bit(0)) -> m = newest }
#ifndef BROKEN_EVICT_WITHOUT_LISTING
	!deposed(termOf(m));
#endif
	d_step { evicted = names[m] & ~bit(0); m = 0; check() }
}

init {
	atomic {
		names[0] = bit(0); history[0] = bit(0);
		run leader(); run writer(1);
		if :: WITHOUT != 2 -> run writer(2) :: else fi;
		if :: WITHOUT != RESTORE -> run writer(RESTORE) :: else fi
	}
}
