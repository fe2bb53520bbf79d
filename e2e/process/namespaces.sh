# Sourced by e2e/pods/node and e2e/containers/engine: runs a script again as the first process of a
# machine of its own, the node, with new network, mount, pid, IPC, UTS and cgroup namespaces. All its
# processes end with it. It needs root.
#
# The script sets self to its own path, defines fail, check_machine and inside, and ends with
# run_in_namespaces "$@". In the node, NODE_DIR is scratch space.
#
#   NODE_LOGS  if set, a directory that receives the node's /var/log after a failure
controllers_v1=(cpu cpuacct cpuset memory devices freezer blkio pids)

cgroup_v2() { [[ -e /sys/fs/cgroup/cgroup.controllers ]]; }

# Creates a cgroup below the current one in each v1 hierarchy, so that the caller's limits apply to the node.
create_cgroups_v1() {
  local names path dir
  while IFS=: read -r _ names path; do
    dir=/sys/fs/cgroup/${names#name=}
    [[ -n $names ]] || dir=/sys/fs/cgroup/unified
    [[ -d $dir ]] || continue
    dir=$dir${path%/}/kaas-node-$$
    mkdir "$dir" || fail "cannot create the cgroup $dir"
    cgroups+=("$dir")
    if [[ $names == cpuset ]]; then
      cat "$dir/../cpuset.cpus" >"$dir/cpuset.cpus"
      cat "$dir/../cpuset.mems" >"$dir/cpuset.mems"
    fi
  done </proc/self/cgroup
}

clean_up() {
  local status=$? dir
  # The end of the first process of a pid namespace ends all others.
  if [[ -n $child ]]; then
    kill -KILL "$child" 2>/dev/null || true
    wait "$child" 2>/dev/null || true
  fi
  for dir in "${cgroups[@]}"; do
    for _ in {1..100}; do
      find "$dir" -depth -type d -delete 2>/dev/null && break
      sleep 0.1
    done
    [[ ! -e $dir ]] || echo "${self##*/}: could not remove the cgroup $dir" >&2
  done
  if ((status != 0)) && [[ -n ${NODE_LOGS:-} && -d $NODE_DIR/var/log ]]; then
    mkdir -p "$NODE_LOGS" && cp -r "$NODE_DIR/var/log/." "$NODE_LOGS" && echo "${self##*/}: the logs are in $NODE_LOGS" >&2
  fi
  rm -rf --one-file-system "$NODE_DIR"
  exit "$status"
}

outside() {
  local launcher=(setpriv --pdeathsig KILL) dir
  check_machine
  unshare --cgroup --mount --net --pid --fork true || fail "this process may not create namespaces"
  if cgroup_v2; then
    [[ -d /run/systemd/system ]] || fail "with cgroup v2, systemd must delegate a cgroup to the node, and it is not running"
  fi
  cgroups=() child=
  NODE_DIR=$(mktemp -d -t kaas-node.XXXXXX)
  export NODE_DIR
  trap clean_up EXIT
  trap 'exit 130' INT TERM HUP QUIT
  if cgroup_v2; then
    launcher+=(systemd-run --quiet --scope --property Delegate=yes)
  else
    create_cgroups_v1
  fi
  (
    for dir in "${cgroups[@]}"; do echo "$BASHPID" >"$dir/cgroup.procs"; done
    exec "${launcher[@]}" unshare --cgroup --mount --net --ipc --uts --pid --fork --kill-child --mount-proc "$self" --inside "$@"
  ) &
  child=$!
  local status=0
  wait "$child" || status=$?
  child=
  exit "$status"
}

mount_cgroups() {
  local names controller
  if cgroup_v2; then
    umount --lazy /sys/fs/cgroup
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    # A cgroup that passes controllers on may hold no process.
    mkdir /sys/fs/cgroup/node
    echo $$ >/sys/fs/cgroup/node/cgroup.procs
    for _ in {1..10}; do
      read -r names </sys/fs/cgroup/cgroup.procs || break
      echo "$names" >/sys/fs/cgroup/node/cgroup.procs
    done
    for controller in $(</sys/fs/cgroup/cgroup.controllers); do echo "+$controller" >/sys/fs/cgroup/cgroup.subtree_control; done
    return
  fi
  mount -t tmpfs tmpfs /sys/fs/cgroup
  while IFS=: read -r _ names _; do
    [[ -n $names ]] || continue
    mkdir "/sys/fs/cgroup/${names#name=}"
    mount -t cgroup -o "${names/#name=/none,name=}" cgroup "/sys/fs/cgroup/${names#name=}"
  done </proc/self/cgroup
  for controller in "${controllers_v1[@]}"; do
    grep -qE "[:,]${controller}[:,]" /proc/self/cgroup || fail "the cgroup controller $controller is not mounted"
  done
}

# shadow FILE puts a writable copy in the place of FILE.
shadow() {
  local copy=$NODE_DIR/shadow/${1//\//_}
  cat "$1" >"$copy"
  mount --bind "$copy" "$1"
}

# isolate_machine hides the host's state and sockets, and its network.
isolate_machine() {
  local path
  unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
  hostname node
  mount_cgroups
  mount -t tmpfs tmpfs /run
  mkdir "$NODE_DIR/shadow"
  for path in /var/lib /var/log; do
    mkdir -p "$NODE_DIR$path"
    mount --bind "$NODE_DIR$path" "$path"
  done
  ip link set lo up
}

# start NAME ARGUMENT... runs a server in the background.
declare -A servers
start() {
  "$@" >"/var/log/$1.log" 2>&1 </dev/null &
  servers[$1]=$!
}

# await WHAT COMMAND... waits until the command succeeds, and fails if a server ends first.
await() {
  local what=$1 deadline=$((SECONDS + 180)) name
  shift
  until "$@" >/var/log/await.log 2>&1; do
    for name in "${!servers[@]}"; do
      kill -0 "${servers[$name]}" 2>/dev/null || fail "$name ended:"$'\n'"$(tail -n 5 "/var/log/$name.log")"
    done
    ((SECONDS < deadline)) || fail "waited 180 s for $what: $(tail -n 5 /var/log/await.log)"
    sleep 0.5
  done
}

run_in_namespaces() {
  case ${1:-} in
    '')
      echo "usage: ${self##*/} COMMAND [ARGUMENT...]" >&2
      exit 2
      ;;
    --inside)
      (($$ == 1)) || fail "--inside is for this script's own use"
      inside "${@:2}"
      ;;
    *) outside "$@" ;;
  esac
}
