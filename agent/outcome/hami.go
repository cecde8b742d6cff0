package outcome

// HAMi limits a container's GPU memory, and reports that limit as the card's total. So a
// framework's error reads as if the card were full, and only HAMi's own line tells otherwise.

// RaiseHAMiLimit is the remedy for a job that has reached that limit.
const RaiseHAMiLimit = "Raise the pod's nvidia.com/gpumem, or make the job smaller."

// HAMiMiscounted explains a count of nearly 2^64 bytes (Project-HAMi/HAMi#1181).
const HAMiMiscounted = "HAMi refused memory because its own count of the container's use went wrong: " +
	"it fell below zero, and so reads as an enormous number. A smaller job or a higher limit will not help. " +
	"Recreate the pod to reset the count, and upgrade to HAMi 2.6.1 or later."
