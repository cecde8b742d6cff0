// A pretend NVML with two cards of 16 GiB. Its state is in the files of the folder $LD_LIBRARY_PATH,
// each of which holds a number, or is missing for 0:
//
//   upgraded   the kernel module is of another version, so new processes cannot start NVML
//   status     what every call about a card returns
//   mixed      the second card is of another model
//   forbidden  the first card may not be opened
//   mig        the cards are in MIG mode
//   mode       the compute mode: 2 is PROHIBITED, and 3 EXCLUSIVE_PROCESS
//   computing  MiB of a neighbour in the list of computing processes
//   drawing    the same for graphics
//   context    MiB of a process's context, once it has called startCuda
//   more       how many further neighbours each list has
//
// With -DEARLY_535 or -DLATE_535 it has the calls and the process entries of those drivers.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NO_PERMISSION = 4, NOT_FOUND = 6, INSUFFICIENT_SIZE = 7, MISMATCH = 18, CARDS = 2, NEIGHBOUR_PID = 5000001 };
static const uint64_t MIB = 1 << 20, TOTAL_MIB = 16384, FIRMWARE_MIB = 384;
static uint64_t own_context;

struct process {
  uint32_t pid;
  uint64_t used;
  uint32_t instances[2];
#ifdef EARLY_535
  uint64_t protected_memory;
#endif
};

#if defined(EARLY_535) || defined(LATE_535)
void nvmlDeviceGetConfComputeMemSizeInfo(void) {}
#endif
#ifdef LATE_535
void nvmlDeviceGetRunningProcessDetailList(void) {}
#endif

static int state(const char* name) {
  char path[4096];
  int value = 0;
  snprintf(path, sizeof path, "%s/%s", getenv("LD_LIBRARY_PATH"), name);
  FILE* file = fopen(path, "r");
  if (file) {
    if (fscanf(file, "%d", &value) != 1) value = 0;
    fclose(file);
  }
  return value;
}

void startCuda(void) { own_context = state("context") * MIB; }

int nvmlInit_v2(void) { return state("upgraded") ? MISMATCH : 0; }

int nvmlShutdown(void) { return 0; }

int nvmlSystemGetDriverVersion(char* text, unsigned size) { return snprintf(text, size, "580.1") < 0; }

int nvmlDeviceGetCount_v2(unsigned* count) {
  *count = CARDS;
  return 0;
}

int nvmlDeviceGetHandleByIndex_v2(unsigned index, uintptr_t* card) {
  *card = index;
  return index == 0 && state("forbidden") ? NO_PERMISSION : state("status");
}

int nvmlDeviceGetUUID(uintptr_t card, char* text, unsigned size) {
  snprintf(text, size, "GPU-a%d-1234", (int)card);
  return state("status");
}

int nvmlDeviceGetHandleByUUID(const char* uuid, uintptr_t* card) {
  char own[32];
  for (*card = 0; *card < CARDS; ++*card) {
    int status = nvmlDeviceGetUUID(*card, own, sizeof own);
    if (strcmp(own, uuid) == 0) return status;
  }
  return NOT_FOUND;
}

int nvmlDeviceGetName(uintptr_t card, char* text, unsigned size) {
  snprintf(text, size, card > 0 && state("mixed") ? "Other Card" : "Pretend Card");
  return state("status");
}

int nvmlDeviceGetMigMode(uintptr_t card, unsigned* current, unsigned* pending) {
  (void)card;
  *current = *pending = state("mig");
  return state("status");
}

int nvmlDeviceGetComputeMode(uintptr_t card, unsigned* mode) {
  (void)card;
  *mode = state("mode");
  return state("status");
}

int nvmlDeviceGetMemoryInfo(uintptr_t card, uint64_t total_free_used[3]) {
  (void)card;
  int neighbour = state("computing") ? state("computing") : state("drawing");
  total_free_used[0] = TOTAL_MIB * MIB;
  total_free_used[2] = (FIRMWARE_MIB + neighbour) * MIB + own_context;
  total_free_used[1] = total_free_used[0] - total_free_used[2];
  return state("status");
}

static int list(int mib, unsigned* count, struct process* out) {
  unsigned room = *count;
  *count = mib > 0 ? 1 + state("more") : 0;
  if (*count > room) return INSUFFICIENT_SIZE;
  for (unsigned i = 0; i < *count; i++) out[i] = (struct process){.pid = NEIGHBOUR_PID + i, .used = mib * MIB};
  return state("status");
}

int nvmlDeviceGetComputeRunningProcesses_v3(uintptr_t card, unsigned* count, struct process* out) {
  (void)card;
  return list(state("computing"), count, out);
}

int nvmlDeviceGetGraphicsRunningProcesses_v3(uintptr_t card, unsigned* count, struct process* out) {
  (void)card;
  return list(state("drawing"), count, out);
}
