# shellcheck shell=bash
# Runs steps, and prints each one's time beside its budget. .ci/run and .ci/nightly source this file.
#
# Machines differ threefold in speed, so budgets are in units. A unit is the time of make install
# with an empty build cache on the same machine. A step above its budget is marked, and still passes.
source .ci/report.sh

export KAAS_FATAL_PANICS=1            # no broker of any step contains a panic
export AWS_EC2_METADATA_DISABLED=true # no test may ask a cloud's metadata address for credentials

logs=bin/logs
unit_file=${XDG_CACHE_HOME:-$HOME/.cache}/kaas/unit-seconds
failed=()
timings=()
mkdir -p "$logs"
# make and go test handle Ctrl-C and exit by themselves, and bash would then go on.
trap 'exit 130' INT

say() { printf '\n=== %s\n' "$*"; }

# build runs make install. The first call on a machine measures the unit: it uses an empty build
# cache, and then adds that to the usual one.
build() {
  go mod download || return
  if [[ -s $unit_file ]]; then
    make install PREFIX="$PWD/bin/installed"
    return
  fi
  local cache empty begin=$SECONDS
  cache=$(go env GOCACHE)
  mkdir -p "$cache" "$(dirname "$unit_file")" && empty=$(mktemp -d "$cache.XXXXXX") || return
  GOCACHE=$empty make install PREFIX="$PWD/bin/installed" &&
    echo $((SECONDS - begin)) >"$unit_file" &&
    cp --archive --link --force "$empty/." "$cache"
  local status=$?
  rm -rf "$empty"
  return $status
}

# attempt NAME COMMAND... shows and keeps the output of a command. An unexpected skip fails it too.
attempt() {
  local name=$1 log=$logs/$1.log status
  shift
  say "$name: $*"
  sync # so that no broker waits behind the write-back of the last command
  "$@" 2>&1 | tee --ignore-interrupts "$log" # which keeps what a command prints after Ctrl-C
  status=${PIPESTATUS[0]}
  count_tests "$log"
  if unexpected_skips "$name" "$log" >"$log.skips"; then
    status=1
  fi
  ((status == 0)) || failed+=("$name")
  return "$status"
}

# step NAME BUDGET COMMAND... notes the time of a command that makes attempts, and fails if one did.
step() {
  local name=$1 budget=$2 begin=$SECONDS failures=${#failed[@]} result=passed
  shift 2
  "$@"
  ((${#failed[@]} == failures)) || result=FAILED
  timings+=("$name $result $((SECONDS - begin)) $budget")
  # A run that is stopped for time never prints its summary.
  print_timings "${timings[-1]}"
  [[ $result == passed ]]
}

# print_timings 'NAME RESULT SECONDS BUDGET'...
print_timings() {
  printf '%s\n' "$@" | awk -v unit="$(cat "$unit_file" 2>/dev/null)" '{
    printf "%-13s %-6s %5d s", $1, $2, $3
    if (unit) printf " = %5.2f units", $3 / unit
    printf ", budget %5.2f units%s\n", $4, (unit && $3 > $4 * unit ? ", OVER BUDGET" : "")
  }'
}

# finish BUDGET explains each failure, prints all times, and exits with status 1 after a failure.
# An empty budget leaves out the total.
finish() {
  local name log result=passed
  for name in "${failed[@]}"; do
    result=FAILED
    log=$logs/$name.log
    say "$name has failed; its output is in $log"
    grep -q -- '--- FAIL' "$log" || tail -n 20 "$log"
    failure_messages "$log"
    if [[ -s $log.skips ]]; then
      echo "unexpected skips: install what they need, or add them to .ci/skips.txt"
      cat "$log.skips"
    fi
  done
  say "times; a unit is $(cat "$unit_file" 2>/dev/null || echo unknown) s on this machine"
  print_timings "${timings[@]}" ${1:+"all $result $SECONDS $1"}
  [[ $result == FAILED ]] || exit 0
  echo "failed: ${failed[*]}"
  exit 1
}
