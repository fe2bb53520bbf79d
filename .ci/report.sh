# shellcheck shell=bash
# Reads the output of go test -v. Parallel tests interleave in it, and the brokers' logs bury their
# messages. steps.sh sources this file.

# count_tests LOG prints the failed tests and how many ran.
count_tests() {
  awk '/^ *--- (PASS|FAIL|SKIP): / { count[$2]++ }
       /^ *--- FAIL: / { print }
       END { if (length(count)) printf "%d passed, %d failed, %d skipped\n",
               count["PASS:"], count["FAIL:"], count["SKIP:"] }' "$1"
}

# failure_messages LOG prints the last messages of each failed test, with up to four lines each.
failure_messages() {
  awk '/^=== (RUN|CONT|NAME) / { test = $3 }
       /^ +[a-z0-9_]+\.go:[0-9]+: / { line[test, ++count[test]] = substr($0, 1, 400); more = 3; next }
       /^        / && !/^ *--- / { if (NF && more-- > 0) line[test, count[test]] = line[test, count[test]] "\n" substr($0, 1, 400); next }
       { more = 0 }
       function last(name) { for (i = count[name] > 8 ? count[name] - 7 : 1; i <= count[name]; i++) print line[name, i] }
       /^ *--- FAIL: / { print; last($3) }
       /^\t\tTest[^ ]* \([0-9hms]+\)$/ { print "--- TIMED OUT:", $1, $2; last($1) }
       /^ *--- (PASS|FAIL|SKIP): / { count[$3] = 0 }' "$1" | head -n 120
  # A panic outside a test's goroutine fails no test by name, so its stack is the only clue.
  grep -m 1 -A 40 -E '^(panic: |fatal error: |WARNING: DATA RACE)' "$1"
}

# unexpected_skips PREFIX LOG prints "PREFIX TEST: reason" for each skipped test that no line of
# .ci/skips.txt matches. The reason is the test's last message.
unexpected_skips() {
  awk -v prefix="$1" '/^=== (RUN|CONT|NAME) / { test = $3 }
       /^ +[a-z0-9_]+\.go:[0-9]+: / { reason[test] = $0; sub(/^ +[^ ]+ /, "", reason[test]) }
       /^ *--- SKIP: / { print prefix, $3 ": " reason[$3] }' "$2" |
    sort -u | grep -vEf <(grep -vE '^(#|$)' .ci/skips.txt)
}
