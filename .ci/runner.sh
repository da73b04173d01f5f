# shellcheck shell=bash
# Chooses steps, runs them, and reports. Lanes are other processes, so the results are in files:
# `STEP.log` has a step's output, `STEP.result` its verdict, and `order` the steps as they ended.
#
# Never call these functions in a condition: bash would then ignore `set -e` inside of the step.

logs=$(mktemp -d)
declare -A lanes=()
finish() {
    for lane in "${lanes[@]}"; do kill -- "-$lane" 2>/dev/null; done
    rm -r "$logs"
}
trap finish EXIT

choose() { # choose [all | PART... | STEP...]: sets `chosen`, or exits if a name is unknown
    local name
    chosen=()
    [ $# -gt 0 ] || chosen=("${first_tier[@]}")
    for name; do
        case $name in
        -h | --help) usage && exit ;;
        all) chosen+=("${first_tier[@]}" "${further[@]}") ;;
        *)
            if ! compgen -A function | grep -F . | sed -E 'p; /^setup/d; s/[.].*//' | grep -Fx -- "$name" >/dev/null; then
                { echo "error: there is no part or step \`$name\`" && usage; } >&2
                exit 2
            fi
            chosen+=("$name")
            ;;
        esac
    done
}

is_chosen() { [[ " ${chosen[*]} " == *" $1 "* || " ${chosen[*]} " == *" ${1%%.*} "* ]]; }

run_step() { # run_step STEP: runs it and shows its output, unless it has run already
    local TIMEFORMAT='%0R %0U %0S' at=$logs/$1 verdict=passed status wall user system
    [ ! -e "$at.result" ] || return 0
    printf '\n=== %s\n' "$1"
    # In a shell of its own, `time` does not count a lane that ends meanwhile.
    (time (set -e; "$1") 2>&1 | tee "$at.log") 2>"$at.time"
    status=$?
    [ "$status" -eq 0 ] || verdict=failed
    read -r wall user system <"$at.time"
    record "$1" "$verdict" "$wall" $((user + system))
    printf '=== %s %s: %d s, %d s of CPU; the disk has %s left\n' "$1" "$verdict" "$wall" \
        $((user + system)) "$(df -h --output=avail . | tail -n 1 | tr -d ' ')"
}

record() { # record STEP VERDICT WALL CPU [CAUSE]
    echo "${*:2}" >"$logs/$1.result"
    echo "$1" >>"$logs/order"
}

step() { # step STEP NEEDS...: if the step is chosen, runs the steps that it needs, and then the step
    local need
    is_chosen "$1" || return 0
    for need in "${@:2}"; do
        run_step "$need"
        if ! grep -q ^passed "$logs/$need.result"; then
            record "$1" blocked 0 0 "$need"
            return
        fi
    done
    [ -n "${only_needs:-}" ] || run_step "$1"
}

prepare() { # prepare LANE: runs only the steps that the lane's chosen steps need
    only_needs=1 "$1"
}

start() { # start LANE: runs its steps in the background, in a process group of their own
    set -m
    (
        set +m
        lanes=()
        "$1"
    ) >"$logs/$1" 2>&1 </dev/null &
    lanes[$1]=$!
    set +m
}

join() { # join LANE: waits for its steps, and shows their output
    local status=0
    wait "${lanes[$1]}" || status=$?
    unset "lanes[$1]"
    cat "$logs/$1"
    # A signal has ended the lane, so some of its steps have no result.
    [ "$status" -eq 0 ] || exit "$status"
}

report() { # Prints the tables and the failures, and exits. A step without tests counts as one test.
    local name verdict wall cpu cause good bad part passed=0 failed=0 failures='' left_out=()
    local -A walls=() cpus=()
    printf '\n%6s %6s  %s\n' wall CPU 'step; the times are in seconds, and lanes overlap'
    while read -r name; do
        read -r verdict wall cpu cause <"$logs/$name.result"
        if [ "$verdict" = blocked ]; then
            failures+="  .ci/run $name"$'\n'"      did not run, because $cause failed"$'\n'
            continue
        fi
        printf '%6d %6d  %s\n' "$wall" "$cpu" "$name"
        part=${name%%.*}
        walls[$part]=$((${walls[$part]:-0} + wall)) cpus[$part]=$((${cpus[$part]:-0} + cpu))
        read -r good bad < <(awk '/^test result: / { good += $4; bad += $6 }
            END { print good + 0, bad + 0 }' "$logs/$name.log")
        if [ "$verdict" = failed ]; then
            failures+="  .ci/run $name"$'\n'"$(why "$logs/$name.log")"$'\n'
            failed=$((failed + (bad > 0 ? bad : 1)))
        elif [ "$good" -eq 0 ] && [ "$part" != setup ]; then
            good=1
        fi
        passed=$((passed + good))
    done < <(awk '!seen[$0]++' "$logs/order")

    printf '\n%6s %6s  %s\n' wall CPU part
    for part in setup "${first_tier[@]}" "${further[@]}"; do
        [ -z "${cpus[$part]:-}" ] || printf '%6d %6d  %s\n' "${walls[$part]}" "${cpus[$part]}" "$part"
        [ "$part" = setup ] || is_chosen "$part" || left_out+=("$part")
    done
    printf '\nall of it took %d s\n' "$SECONDS"
    [ ${#left_out[@]} -eq 0 ] || echo "left out: ${left_out[*]}"
    [ -z "$failures" ] || printf '\nThese steps failed. Each command repeats one:\n%s\n' "$failures"
    # Programs read the counts from the last line.
    echo "$passed passed, $failed failed"
    exit $((failed > 0))
}

why() { # why LOG: prints the first failed tests of a step, or else its last lines
    { grep -m 5 -E '^test .* FAILED$' "$1" || grep . "$1" | tail -n 3; } |
        sed -E 's/\x1b(\[[0-9;]*m|\(B)//g; s/^/      /' | cut -c -200
}
