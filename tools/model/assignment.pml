/*
 * The assignment log: numbered files made by link(), of which old ones are removed. A paused writer can
 * link a number again. No process may accept such an entry, so all accept the same entry for a number.
 * fence.pml takes this log for a compare-and-swap register.
 *
 * A broker may ask the controller to link an entry for it. Without an answer it links the change itself,
 * while the request can still be carried out at any later time. The change must then count at most once.
 */
#define LAST 3
#define APPENDS 5

byte entry[LAST + 1], parent[LAST + 1];	/* ids; 0: no file */
byte accepted[LAST + 1];
byte ids = 1, newest;
byte askedParent, askedID;	/* the one request to the controller */
bool requested;			/* nobody has received it yet */

inline take() {
#ifndef BROKEN_NO_PARENT_CHECK
	if
	:: entry[number] != id -> goto reload
	:: else
	fi;
#endif
	atomic {
		number++; id = next; next = 0;
		assert(accepted[number] == 0 || accepted[number] == id);
		accepted[number] = id;
		newest = (number > newest -> number : newest)
	}
}

proctype broker() {
	byte number, id, next;
	bool repeats;	/* takes the entry for a conflict, and runs its change again */
reload:
	atomic { number = newest; id = accepted[newest]; next = 0; repeats = false }
	do
	:: d_step {	/* append */
			number < LAST && entry[number + 1] == 0 && ids <= APPENDS;
			ids++; next = ids; entry[number + 1] = next; parent[number + 1] = id
		}
		take()
	:: d_step { number < LAST && entry[number + 1] && parent[number + 1] == id; next = entry[number + 1] }	/* read */
		take()
	:: d_step {	/* as the controller, append for another broker */
			requested && askedParent == id && entry[number + 1] == 0;
			requested = false; next = askedID; entry[number + 1] = next; parent[number + 1] = id
		}
		take()
	:: d_step { number < newest; number++; id = accepted[number] }	/* learn from the controller */
	:: d_step {	/* ask the controller to append, and get no answer */
			number < LAST && askedID == 0 && ids < APPENDS;
			ids++; askedID = ids; askedParent = id; requested = true
		}
		d_step {
			if
			:: entry[number + 1] == 0 ->
#ifdef BROKEN_SAME_ID
				next = askedID;
#else
				ids++; next = ids;
#endif
				entry[number + 1] = next; parent[number + 1] = id
			:: else ->
				next = entry[number + 1];
#ifdef BROKEN_REPEAT_AFTER_TIMEOUT
				repeats = true
#else
				repeats = next != askedID
#endif
			fi
		}
		take();
		atomic { assert(!repeats || accepted[number] != askedID); repeats = false }
	:: goto reload
	od
}

proctype prune() {
	byte number;
	do
	:: d_step { number < newest; entry[number] = 0; number++ }
#ifdef BROKEN_ANY_ORDER
	:: d_step { number + 1 < newest; entry[number + 1] = 0 }
#endif
	od
}

init {
	atomic { entry[0] = 1; accepted[0] = 1; run broker(); run broker(); run broker(); run prune() }
}
