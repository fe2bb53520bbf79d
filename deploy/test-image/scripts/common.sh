# shellcheck shell=bash disable=SC2034
# What the scripts of the test image share.

# The scripts leave notes for each other. /dev/shm is writable in a read-only container too, and
# is empty after a restart.
launched_note=/dev/shm/kaas-launched     # the process id of the script launch
wanted_note=/dev/shm/kaas-wanted         # a tool has asked for a broker
address_note=/dev/shm/kaas-address       # the broker that cub kafka-ready has waited for
advertised_note=/dev/shm/kaas-advertised # the advertised.listeners that kafka-configs has set

note_that_broker_is_wanted() {
  [[ ! -v KAAS_IN_INIT_SCRIPT ]] || touch "$wanted_note"
}

# has_own_zookeeper says whether the container was written to run ZooKeeper beside the broker, as
# those of Testcontainers are.
has_own_zookeeper() {
  [[ ${KAFKA_ZOOKEEPER_CONNECT:-} == localhost:* ]]
}

# prepare_broker completes the variables that the broker reads.
prepare_broker() {
  local formatted=/etc/confluent/docker/formatted.env # written by kafka-storage
  if [[ -e $formatted ]]; then
    # shellcheck source=/dev/null
    source "$formatted"
  fi
  # Tests create users through the admin API, as they do on Kafka.
  export KAFKA_ADMIN_COMPATIBILITY=${KAFKA_ADMIN_COMPATIBILITY:-${KAFKA_CFG_ADMIN_COMPATIBILITY:-kafka}}
  use_bitnami_files
  insert_command_outputs
}

# Bitnami's image shows the mounted files in its own directory, and finds the JAAS file there.
use_bitnami_files() {
  local mounted=/bitnami/kafka/config own=/opt/bitnami/kafka/config file
  for file in "$mounted"/*; do
    [[ ! -e $file || -s $own/${file##*/} || ! -w $own ]] || ln -sf "$file" "$own"
  done
  for file in {"$mounted","$own"}/kafka_jaas.conf; do
    if [[ -e $file && ${KAFKA_OPTS:-} != *java.security.auth.login.config* ]]; then
      export KAFKA_OPTS="${KAFKA_OPTS:-} -Djava.security.auth.login.config=$file"
    fi
  done
}

# In wurstmeister's image, _{HOSTNAME_COMMAND} in a listener is the output of that variable's command.
insert_command_outputs() {
  local command name output
  for command in HOSTNAME_COMMAND PORT_COMMAND; do
    [[ -v $command && ${KAFKA_LISTENERS:-}${KAFKA_ADVERTISED_LISTENERS:-} == *"_{$command}"* ]] || continue
    if ! output=$(bash -c "${!command}") || [[ -z $output ]]; then
      echo "$command has failed or printed nothing; write its result into the listeners" >&2
      exit 1
    fi
    for name in KAFKA_LISTENERS KAFKA_ADVERTISED_LISTENERS; do
      [[ ! -v $name ]] || export "$name=${!name//"_{$command}"/"$output"}"
    done
    unset "$command"
  done
}

# wurstmeister's image evaluates this variable before the start, so it may also export settings.
run_custom_init_script() {
  local script=${CUSTOM_INIT_SCRIPT:-}
  unset CUSTOM_INIT_SCRIPT
  set +u
  KAAS_IN_INIT_SCRIPT=true eval "$script"
  set -u
}
