# Shared by .ci/run and .ci/release: runs timed steps, and installs the programs that they need. Needs Debian and root.
set -euo pipefail
cd "$(dirname "$0")/.."
exec < /dev/null

# The script's arguments name the steps to run. Without any, all run.
selected=("$@")
known=$(grep -oP '^\s*(step|start) \K[\w-]+' ".ci/$(basename "$0")" | xargs)
for name in "${selected[@]}"; do
  if [[ " $known " != *" $name "* ]]; then
    echo "There is no step \"$name\". Choose from: $known" >&2
    exit 2
  fi
done
is_selected() { [[ ${#selected[@]} == 0 || " ${selected[*]} " == *" $1 "* ]]; }

scratch=$(mktemp -d)
declare -A jobs
trap 'for job in "${jobs[@]}"; do kill -- "-$job" 2> /dev/null || true; done; rm -rf "$scratch"' EXIT

# The file that exists once a step has passed.
declare -A passed
for name in $known; do passed[$name]="$scratch/$name.passed"; done
# Keeps those files for later runs. The argument is a function that prints a step's inputs, given its name.
remember_passed_steps() {
  if [[ -n "$(git status --porcelain)" ]]; then
    echo 'The working tree has changes, so this run cannot be continued. Commit them first if you need that.' >&2
    return 0
  fi
  mkdir -p dist/passed
  local name digest
  for name in $known; do
    digest=$("$1" "$name" | git hash-object --stdin)
    passed[$name]="$PWD/dist/passed/$name-$digest"
  done
}
# Prints the names and digests of the files that match these pathspecs of git.
files() { git ls-files --stage -- "$@"; }
report_open_steps() {
  local name open=()
  for name in $known; do [[ -e "${passed[$name]}" ]] || open+=("$name"); done
  if [[ ${#open[@]} == 0 ]]; then echo 'All steps have passed.'; else echo "Steps that have not passed yet: ${open[*]}"; fi
}

timed() {
  local TIMEFORMAT="== $1: %0R s, of which CPU %0U + %0S s"
  shift
  time "$@"
}
recorded() {
  local status=0
  { "${@:2}"; } > >(tee "$scratch/$1.output") 2>&1 || status=$?
  # tee may still be writing. It never ends if the step has left a process behind.
  timeout 10 tail --pid "$!" --sleep-interval 0.05 --follow /dev/null || true
  return "$status"
}
# `step <name> <command>` goes on after a failure, so that one run shows all of them.
step() {
  is_selected "$1" || return 0
  # A step that is named runs again.
  if [[ ${#selected[@]} == 0 && -e "${passed[$1]}" ]]; then
    echo "== $1: has passed with these inputs"
    return 0
  fi
  rm -f "${passed[$1]}"
  if timed "$1" recorded "$@"; then touch "${passed[$1]}"; else echo "$1" >> "$scratch/failed"; fi
}
# `background <name> <command>` runs a command as a job, and `finish <name>` prints its output and returns its status.
background() {
  set -m
  "${@:2}" > "$scratch/$1.log" 2>&1 &
  jobs[$1]=$!
  set +m
}
start() { background "$1" step "$@"; }
finish() {
  local status=0
  wait "${jobs[$1]}" || status=$?
  unset "jobs[$1]"
  cat "$scratch/$1.log"
  return "$status"
}
# The last line of a script.
conclude() {
  echo "== all steps: $SECONDS s"
  if [[ ! -e "$scratch/failed" ]]; then
    report_open_steps
    return 0
  fi
  # The output of later steps has buried the failures.
  while read -r name; do
    echo "== the end of the failed step $name"
    grep --text --invert-match '^skipped: ' "$scratch/$name.output" | tail --lines 70 || true
  done < "$scratch/failed"
  echo "Some steps failed. To repeat them: .ci/$(basename "$0") $(xargs < "$scratch/failed")" >&2
  report_open_steps
  return 1
}

install_programs() {
  apt-get update --quiet
  hash chromium nft ip 2> /dev/null || apt-get install --quiet --yes --no-install-recommends chromium nftables iproute2
  # Unpacked rather than installed, so that no system service starts.
  cd "$scratch"
  apt-get download -qq nats-server redis-server redis-tools libatomic1 libjemalloc2 liblzf1
  for package in *.deb; do dpkg-deb --extract "$package" debian; done
  hash initdb postgres pg_isready 2> /dev/null || install_postgres
}
install_postgres() {
  micromamba create --quiet --yes --prefix "$scratch/postgres" --channel conda-forge postgresql=17
  # The tests run it as "nobody".
  chmod a+x "$scratch"
}
export PATH="$PATH:$scratch/debian/usr/bin:$scratch/debian/usr/sbin:$scratch/postgres/bin"
# Processes start sooner with it.
export NODE_COMPILE_CACHE="$scratch/compile-cache"

# Command prefixes.
# For steps that download nothing. Loading extra certificates can cost each process a tenth of a second.
offline=(env --unset NODE_EXTRA_CA_CERTS)
# For steps that only compute. Linux runs them only on a core that nothing else wants, so they delay no other step.
idle=(chrt --idle 0)
with_redis=(env LD_LIBRARY_PATH="$scratch/debian/usr/lib/$(uname -m)-linux-gnu")
project=(node_modules/.bin/vitest run --config test/vitest.config.ts --project)
