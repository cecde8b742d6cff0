#!/bin/sh
# An agent for a node that can only be had through Slurm. Arguments go to fleetctl agent:
#
#   sbatch --partition=gpu --array=1-4 agent.sbatch --config fleet.yaml --python venv/bin/python
#
# It takes a whole GPU, since a neighbour would change what it measures, and gives it back
# after five minutes without a task. Before the time limit it finishes its run or hands it
# to another agent. Make its queue key without --card, as Slurm chooses the card.
#SBATCH --job-name=oomfleet-agent
#SBATCH --gres=gpu:1
#SBATCH --cpus-per-task=4
#SBATCH --mem=32G
#SBATCH --time=4:00:00
#SBATCH --signal=B:TERM@60
set -eu

# CUDA_VISIBLE_DEVICES counts the cards that the job sees, SLURM_JOB_GPUS those of the node.
# The next job on this card finds the work folder, and delivers results that were left in it.
exec fleetctl agent --idle-timeout 5m \
	--card "${CUDA_VISIBLE_DEVICES:?the job has no GPU: submit it with --gres=gpu:1}" \
	--work-dir "${XDG_CACHE_HOME:-$HOME/.cache}/oomfleet/agent-$SLURMD_NODENAME-${SLURM_JOB_GPUS:-job$SLURM_JOB_ID}" "$@"
