# Shared by .ci/release and .ci/search: the checks whose input is drawn from a number.

# Some clusters of the property tests have members of the last release. They get a copy, because other steps empty dist/compat/apps.
install_old_release() {
  node --input-type module --eval \
    "import { cpSync } from 'node:fs';
     import { appDirectory, installVersions, RELEASE } from './test/system/compat/installations.mjs';
     await installVersions([RELEASE]);
     cpSync(appDirectory(RELEASE), 'dist/old-release', { recursive: true });"
  export OLD_CACHE_RELEASE="$PWD/dist/old-release/node_modules/nestjs-gwyh/dist/lib"
}

# `check <kind> <first> <last>` runs one kind for a range of numbers, behind the command prefix in $drawn_prefix.
check() {
  local old_release="$PWD/dist/old-release/node_modules/nestjs-gwyh/dist/lib/runtime/index.js"
  local vitest=("${drawn_prefix[@]}" env SEEDS="$2-$3" OLD_RELEASE="$old_release" node_modules/.bin/vitest run --config test/vitest.config.ts --project)
  # One seed of this test costs almost as much as one of all the others together.
  local overtaking=test/simulation/properties/cache-overtaking.test.ts properties
  mapfile -t properties < <(find test/simulation/properties -name '*.test.ts' ! -path "$overtaking")
  case "$1" in
    seeds) "${vitest[@]}" simulation "${properties[@]}" ;;
    overtaking) "${vitest[@]}" simulation "$overtaking" ;;
    programs) "${vitest[@]}" release/simulation cache/programs ;;
    scenarios) "${drawn_prefix[@]}" npm run --silent simulate -- compare --generate $(($3 - $2 + 1)) --seed "$2" ;;
    *) echo "There is no kind \"$1\". Choose from: seeds overtaking programs scenarios" >&2 && return 2 ;;
  esac
}

# Repeats all that a search has found.
check_found() {
  local status=0 kind first last
  while read -r -u 3 kind first last _; do
    check "$kind" "$first" "$last" || status=1
  done 3< <(grep --invert-match --extended-regexp '^(#|$)' .ci/found)
  return "$status"
}
