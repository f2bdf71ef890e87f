#!/usr/bin/env bash
# One run on Slurm. Submit it from the folder that the config's paths are relative to:
#
#   sbatch --nodes=2 --gpus-per-node=8 --cpus-per-task=40 --time=1-00:00:00 \
#     launchers/slurm.sbatch CONFIG [key=value...]
#
# Each node's task starts one process for each GPU, or $PVVAE_PROCESSES, so ask for
# processes x (1 + data.workers) cores. `pvvae doctor` checks the nodes first, unless
# PVVAE_DOCTOR=0. Five minutes before the time limit, the run saves and the job requeues itself.
# With --measure, the job runs `pvvae plan --measure` instead.
#
# docs/containers.md explains the variables PVVAE_IMAGE, PVVAE_MOUNTS, PVVAE_IMAGE_OPTIONS,
# PVVAE_SETUP, PVVAE_PYTHON and PVVAE_SITE. `bash slurm.sbatch --pvvae COMMAND...` gives any command
# of pvvae in that environment. Slurm copies only this file, so it cannot be split.
#SBATCH --job-name=pvvae
#SBATCH --nodes=1
#SBATCH --ntasks-per-node=1
#SBATCH --requeue
#SBATCH --open-mode=append
#SBATCH --signal=B:USR2@300
#SBATCH --kill-on-invalid-dep=yes

trap '' USR2 # until the program below listens: before that there is nothing to save

refuse() {
    echo "pvvae: $*" >&2
    exit 2
}

check_python() {
    [ -x "$(command -v "$1")" ] ||
        refuse "PVVAE_PYTHON: there is no program $1 $2; correct that variable or slurm.python"
}

# --- The environment

take_settings() { # from the words of a pipeline or a study, before there is a Python to read them
    local word name
    for word; do
        [[ $word =~ ^slurm\.(image|image_options|mounts|python|setup|site)=(.*)$ ]] || continue
        name=PVVAE_${BASH_REMATCH[1]^^}
        case ${BASH_REMATCH[2]} in
        \[*) refuse "${word%%=*}: this script reads no lists; join mounts by commas, and lines by semicolons" ;;
        false | null) export "$name=" ;;
        *) export "$name=${BASH_REMATCH[2]}" ;;
        esac
    done
}

set_up() {
    local pvvae_given=() pvvae_name
    for pvvae_name in PVVAE_{IMAGE,IMAGE_OPTIONS,MOUNTS,PYTHON,SETUP}; do
        [ -z "${!pvvae_name+x}" ] || pvvae_given+=("$pvvae_name=${!pvvae_name}")
    done
    [[ -z $PVVAE_SITE || -f $PVVAE_SITE ]] || refuse "PVVAE_SITE: $PVVAE_SITE: no such file on $HOSTNAME"
    local pvvae_site=
    [ -z "$PVVAE_SITE" ] || pvvae_site=$(text_of "$PVVAE_SITE") ||
        refuse "PVVAE_SITE: $PVVAE_SITE: cannot be read on $HOSTNAME; check its permissions, and save it as UTF-8"
    [[ $pvvae_site$PVVAE_SETUP != *module\ * ]] || find_modules
    run_lines "$PVVAE_SITE" "$pvvae_site"
    for pvvae_name in "${pvvae_given[@]}"; do export "${pvvae_name?}"; done # these win over the site's
    run_lines "PVVAE_SETUP or slurm.setup" "$PVVAE_SETUP"
}

text_of() { # a file, without its byte order mark
    local start
    LC_ALL=C IFS= read -r -n 2 start <"$1"
    case $start in
    $'\xff\xfe' | $'\xfe\xff') iconv -f UTF-16 -t UTF-8 "$1" ;;
    *) LC_ALL=C sed '1s/^\xef\xbb\xbf//' "$1" ;;
    esac
} 2>/dev/null

find_modules() { # a job is no login shell, so it may lack the function `module`
    if command -v module >/dev/null || ! (. /etc/profile; command -v module) >/dev/null 2>&1; then return; fi
    local pvvae_path=$PATH pvvae_folders pvvae_folder
    . /etc/profile
    # The profile may reset PATH. The user's folders stay first, and its new ones follow them.
    IFS=: read -r -a pvvae_folders <<<"$PATH"
    for pvvae_folder in "${pvvae_folders[@]}"; do
        [[ :$pvvae_path: == *":$pvvae_folder:"* ]] || pvvae_path+=:$pvvae_folder
    done
    PATH=$pvvae_path
}

run_lines() {
    local pvvae_origin=$1 pvvae_lines=${2//$'\r\n'/$'\n'} pvvae_folder=$PWD
    pvvae_lines=${pvvae_lines//$'\r'/$'\n'}
    shift 2 # `source activate` would take them for its own arguments
    trap 'refuse "the set-up failed on $HOSTNAME at \`$BASH_COMMAND\`; correct $pvvae_origin"' ERR
    eval "$pvvae_lines"$'\n:'
    trap - ERR
    set +eu
    cd "$pvvae_folder" || exit
}

# --- Slurm's commands inside an image
#
# The image has none of them. Stand-ins in a private folder pass each call to this script, which
# gives the real command on the host.

relayed_commands="sacct sacctmgr sbatch scancel scontrol sinfo squeue srun lfs"
relayed_variables='^(PVVAE_|SLURM_|SBATCH_|SQUEUE_|SINFO_|DS_|MASTER_|TORCHINDUCTOR_|TRITON_CACHE|CUDA_VISIBLE_|WORLD_SIZE|LOCAL_SIZE|OMP_)'

save_variables() {
    local name
    for name in $(compgen -e); do
        if [[ $name =~ $relayed_variables && $name != PVVAE_RELAY ]]; then printf '%s=%s\0' "$name" "${!name}"; fi
    done
}

load_variables() { # in place of those that match a pattern
    local name
    for name in $(compgen -e); do [[ $name =~ $1 ]] && unset "$name"; done
    while IFS= read -r -d '' name; do export "${name?}"; done
}

stand_in() {
    local call status
    call=$(mktemp -d "$relay/call.XXXXXX") && mkfifo "$call/out" "$call/err" || exit
    printf '%s\0' "$PWD" "${0##*/}" "$@" >"$call/words"
    save_variables >"$call/variables"
    trap 'echo "end ${call##*/}" >"$relay/requests"' TERM
    cat "$call/out" &
    cat "$call/err" >&2 &
    echo "run ${call##*/}" >"$relay/requests"
    until wait; do :; done
    read -r status 2>/dev/null <"$call/status"
    rm -rf "$call"
    exit "${status:-143}"
}

answer() {
    local word words=()
    while IFS= read -r -d '' word; do words+=("$word"); done <"$1/words"
    [[ " $relayed_commands " == *" ${words[1]} "* ]] || return
    load_variables "$relayed_variables" <"$1/variables"
    (
        [ "${words[1]}" != srun ] || trap - TERM
        cd "${words[0]}" && exec "${words[@]:1}"
    ) &
    echo $! >"$1/pid"
    wait $!
    echo $? >"$1/status"
}

serve() {
    local request call
    trap '' TERM # a job that requeues itself still has to exclude nodes
    while read -r request call; do
        case $request in
        run) answer "$relay/$call" </dev/null >"$relay/$call/out" 2>"$relay/$call/err" & ;;
        end) kill "$(cat "$relay/$call/pid")" ;;
        esac
    done <"$relay/requests"
}

enter() { # the first program in the image
    local signal
    trap '' USR2
    load_variables ^SLURM_ <"$relay/variables" # those of the job, and not of Pyxis's step
    export PATH=$relay/bin:$PATH PVVAE_RELAY=$relay
    check_python "$1" "in $PVVAE_IMAGE"
    while kill -0 $$; do
        read -r -t 1 signal && kill -s "$signal" $$
    done <>"$relay/signals" >/dev/null 2>&1 &
    exec "$@"
}

write_program() { # a file, and the function that it runs
    {
        echo '#!/usr/bin/env bash'
        declare -p relay relayed_variables
        declare -f refuse check_python save_variables load_variables "$2"
        echo "$2 \"\$@\""
    } >"$1"
    chmod +x "$1"
}

# --- Images

uses_pyxis() { [[ $PVVAE_IMAGE == pyxis:* || $PVVAE_IMAGE == *.sqsh ]]; }

container_words() { # sets `container` to the words between srun and a command; takes more mounts
    local folder mount mounts given options program
    folder=$(pwd -P)
    [[ $folder != *[,:]* ]] || refuse "$folder: a path with a comma or a colon cannot be mounted; rename it"
    IFS=, read -r -a given <<<"$PVVAE_MOUNTS"
    for mount in "$folder" "${given[@]}" "$@"; do
        [ -e "${mount%%:*}" ] || refuse "PVVAE_MOUNTS: there is no ${mount%%:*} on $HOSTNAME; correct that variable or slurm.mounts"
        [[ $mount == *:* ]] || mount=$mount:$mount
        mounts+=${mounts:+,}$mount
    done
    read -r -a options <<<"$PVVAE_IMAGE_OPTIONS"
    if uses_pyxis; then
        local image=${PVVAE_IMAGE#pyxis:}
        [ ! -e "$image" ] || image=$(realpath "$image") # Pyxis takes a bare name for a registry's
        container=(--overlap "--container-image=$image" "--container-mounts=$mounts")
        container+=("--container-workdir=$folder" --container-mount-home --no-container-entrypoint "${options[@]}")
        return
    fi
    program=$(type -P apptainer || type -P singularity) ||
        refuse "PVVAE_IMAGE: $HOSTNAME has no apptainer; load its module in slurm.setup or PVVAE_SETUP, or write pyxis:IMAGE"
    [[ -e $PVVAE_IMAGE || $PVVAE_IMAGE == *://* ]] ||
        refuse "PVVAE_IMAGE: there is no $PVVAE_IMAGE on $HOSTNAME; correct that variable or slurm.image"
    [ ! -e /dev/nvidiactl ] || options+=(--nv)
    container=("$program" exec --bind "$mounts" --pwd "$folder" "${options[@]}" "$PVVAE_IMAGE")
}

ask_for_driver() { # Pyxis adds the host's driver only if asked to, and fails if the node has none
    local gpus=$SLURM_JOB_GPUS # a batch job inherits the GPUs of the step that submitted it
    [ "$ENVIRONMENT" = BATCH ] || gpus+=$SLURM_STEP_GPUS
    if [[ ! -e /dev/nvidiactl && -z $gpus ]]; then
        export NVIDIA_VISIBLE_DEVICES=void
        return
    fi
    # A job inherits the value of the job that submitted it.
    case $NVIDIA_VISIBLE_DEVICES in '' | void | none) NVIDIA_VISIBLE_DEVICES=all ;; esac
    local name
    for name in compute utility; do
        [[ ,$NVIDIA_DRIVER_CAPABILITIES, =~ ,(all|$name), ]] ||
            NVIDIA_DRIVER_CAPABILITIES+=${NVIDIA_DRIVER_CAPABILITIES:+,}$name
    done
    export NVIDIA_VISIBLE_DEVICES NVIDIA_DRIVER_CAPABILITIES
}

exclude_nodes() { # for a job that requeued itself, and was killed before it could exclude them
    local job nodes
    read -r job nodes <"$relay/exclude" && scontrol update "jobid=$job" "ExcNodeList=$nodes" &&
        echo "pvvae: excluded $nodes; to undo: scontrol update jobid=$job ExcNodeList=" >&2
}

run_in_image() {
    local name process status first=()
    if uses_pyxis; then
        [ -n "$SLURMD_NODENAME" ] || refuse "PVVAE_IMAGE: Pyxis runs only in jobs; give this command to sbatch instead of bash"
        ask_for_driver
        first=(env)
        # srun reads these as options, and those that a job has inherited may contradict its own.
        for name in $(compgen -e); do
            [[ ! $name =~ ^SLURM_(CPU_BIND|CPUS_PER_|EXPORT_ENV|GPU|MEM_|TRES_) ]] || first+=(-u "$name")
        done
        first+=(srun --nodes=1 --ntasks=1 "--nodelist=$SLURMD_NODENAME" --export=ALL)
        [ -z "$SLURM_CPUS_PER_TASK" ] || first+=("--cpus-per-task=$SLURM_CPUS_PER_TASK")
    fi
    relay=$(mktemp -d -t pvvae-relay-XXXXXX) || exit
    trap 'rm -rf "$relay"' EXIT
    mkdir "$relay/bin" && mkfifo "$relay/requests" "$relay/signals" || exit
    write_program "$relay/enter" enter
    [ -x "$relay/enter" ] || refuse "${relay%/*}: programs cannot run from there; set TMPDIR to another local folder"
    for name in $relayed_commands; do
        if type -P "$name" >/dev/null; then write_program "$relay/bin/$name" stand_in; fi
    done
    export PVVAE_IMAGE
    save_variables >"$relay/variables"
    container_words
    printf '%s\0' "${container[@]}" >"$relay/step"
    container_words "$relay"
    serve >/dev/null 2>&1 &
    # The server ends when this script closes its pipe.
    exec 8>"$relay/requests" 9<>"$relay/signals"
    "${first[@]}" "${container[@]}" "$relay/enter" "$@" <&0 8>&- 9>&- &
    process=$!
    trap 'echo USR2 >&9' USR2
    trap 'echo TERM >&9' TERM INT
    while kill -0 $process 2>/dev/null; do wait $process; done # a signal ends each wait
    wait $process
    status=$?
    [ ! -e "$relay/exclude" ] || { trap '' TERM && exclude_nodes; }
    # The guard resubmits a command that was killed, but only if Slurm has seen the signal.
    if [[ $status == 137 && ${pvvae_words[0]} != launchers.job ]]; then rm -rf "$relay" && kill -KILL $$; fi
    exit $status
}

# --- The job

case $1 in
--pvvae) pvvae_words=(launchers "${@:2}") && take_settings "$@" ;;
--module) pvvae_words=("${@:2}") ;;
*) pvvae_words=(launchers.job "$@") ;;
esac
set_up
[ -z "$PVVAE_IMAGE" ] || run_in_image "${PVVAE_PYTHON:-python3}" -m pvvae.launch "${pvvae_words[@]}"
python=${PVVAE_PYTHON:-${PVVAE_DEFAULT_PYTHON:-$(command -v .venv/bin/python || echo python3)}}
check_python "$python" "on $HOSTNAME"
exec "$python" -m pvvae.launch "${pvvae_words[@]}"
