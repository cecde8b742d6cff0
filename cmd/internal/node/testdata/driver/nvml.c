// A pretend NVML with cards of 16 GiB. Its state is in the files of the folder $LD_LIBRARY_PATH,
// each of which holds a number, or is missing for 0:
//
//   more_cards how many cards there are beyond two
//   newer      what is added to the driver's version, 580.1
//   lost       1 plus the index of a card that has fallen off the bus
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
// A process holds memory of card N while it has a lock on a file in the folder card-N, with its PID namespace, its pid
// and the MiB. As with the real driver, the memory counts for everybody, but only that namespace lists the process.
//
// With -DEARLY_535 or -DLATE_535 it has the calls and the process entries of those drivers.
// With -DTELLS_RESERVED it says how much of the used memory is its own.
#include <dirent.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

enum { NO_PERMISSION = 4, NOT_FOUND = 6, INSUFFICIENT_SIZE = 7, LOST = 15, MISMATCH = 18, NEIGHBOUR_PID = 5000001 };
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

static unsigned count_cards(void) { return 2 + state("more_cards"); }

static int is_lost(uintptr_t card) { return (uintptr_t)state("lost") == card + 1; }

// Returns the memory that processes hold of a card. Those that the caller can see are counted, and added to out if it
// has room.
static uint64_t find_holders(uintptr_t card, unsigned room, unsigned* count, struct process* out) {
  char path[4096];
  struct stat own = {0};
  uint64_t sum = 0;
  stat("/proc/self/ns/pid", &own);
  snprintf(path, sizeof path, "%s/card-%d", getenv("LD_LIBRARY_PATH"), (int)card);
  DIR* folder = opendir(path);
  for (struct dirent* entry; folder && (entry = readdir(folder));) {
    unsigned long namespace;
    unsigned pid, mib;
    snprintf(path, sizeof path, "%s/card-%d/%s", getenv("LD_LIBRARY_PATH"), (int)card, entry->d_name);
    FILE* file = fopen(path, "re");
    if (!file) continue;
    int is_held = flock(fileno(file), LOCK_SH | LOCK_NB) != 0;
    if (is_held && fscanf(file, "%lu %u %u", &namespace, &pid, &mib) == 3) {
      sum += mib * MIB;
      if (namespace == own.st_ino && *count < room) out[*count] = (struct process){.pid = pid, .used = mib * MIB};
      if (namespace == own.st_ino) ++*count;
    }
    fclose(file);
  }
  if (folder) closedir(folder);
  return sum;
}

void startCuda(void) { own_context = state("context") * MIB; }

int nvmlInit_v2(void) { return state("upgraded") ? MISMATCH : 0; }

int nvmlShutdown(void) { return 0; }

int nvmlSystemGetDriverVersion(char* text, unsigned size) {
  return snprintf(text, size, "580.%d", 1 + state("newer")) < 0;
}

int nvmlDeviceGetCount_v2(unsigned* count) {
  *count = count_cards();
  return 0;
}

int nvmlDeviceGetHandleByIndex_v2(unsigned index, uintptr_t* card) {
  *card = index;
  if (is_lost(index)) return LOST;
  return index == 0 && state("forbidden") ? NO_PERMISSION : state("status");
}

int nvmlDeviceGetUUID(uintptr_t card, char* text, unsigned size) {
  snprintf(text, size, "GPU-a%d-1234", (int)card);
  return state("status");
}

int nvmlDeviceGetHandleByUUID(const char* uuid, uintptr_t* card) {
  char own[32];
  for (*card = 0; *card < count_cards(); ++*card) {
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
  unsigned holders = 0;
  if (is_lost(card)) return LOST;
  int neighbour = state("computing") ? state("computing") : state("drawing");
  total_free_used[0] = TOTAL_MIB * MIB;
  total_free_used[2] = (FIRMWARE_MIB + neighbour) * MIB + own_context + find_holders(card, 0, &holders, NULL);
  total_free_used[1] = total_free_used[0] - total_free_used[2];
  return state("status");
}

#ifdef TELLS_RESERVED
int nvmlDeviceGetMemoryInfo_v2(uintptr_t card, uint64_t version_total_reserved[3]) {
  version_total_reserved[1] = TOTAL_MIB * MIB;
  version_total_reserved[2] = FIRMWARE_MIB * MIB;
  return is_lost(card) ? LOST : state("status");
}
#endif

static int list(int mib, unsigned* count, struct process* out) {
  unsigned room = *count;
  *count = mib > 0 ? 1 + state("more") : 0;
  if (*count > room) return INSUFFICIENT_SIZE;
  for (unsigned i = 0; i < *count; i++) out[i] = (struct process){.pid = NEIGHBOUR_PID + i, .used = mib * MIB};
  return state("status");
}

int nvmlDeviceGetComputeRunningProcesses_v3(uintptr_t card, unsigned* count, struct process* out) {
  unsigned room = *count;
  int status = list(state("computing"), count, out);
  find_holders(card, room, count, out);
  return *count > room ? INSUFFICIENT_SIZE : status;
}

int nvmlDeviceGetGraphicsRunningProcesses_v3(uintptr_t card, unsigned* count, struct process* out) {
  (void)card;
  return list(state("drawing"), count, out);
}
