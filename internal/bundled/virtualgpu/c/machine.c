// What the processes of one virtual machine share: the description of its cards, their usage, and the reports.
#include "virtual.h"
// virtual.h comes first, since it selects the features of the headers below.
#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>

Card card;

__attribute__((constructor)) static void read_card(void) {
  const char* text = getenv("OOMFLEET_VIRTUAL_CARD");
  card.folder = strdup(getenv("OOMFLEET_VIRTUAL_FOLDER") ?: "/nonexistent");
  if (!text) return;  // a machine without cards
  sscanf(text, "%d %d %d %d %d %d %d %d %zu %zu %zu %d %d %x %95[^\n]", &card.major, &card.minor, &card.processors,
         &card.threads_per_processor, &card.blocks_per_processor, &card.shared_per_processor, &card.shared_per_block,
         &card.l2, &card.total, &card.context, &card.reserved, &card.count, &card.limited, &card.machine, card.name);
  int ranks = atoi(getenv("LOCAL_WORLD_SIZE") ?: "0");
  if (ranks > card.count && ranks <= MAX_CARDS) card.count = ranks;
}

void write_uuid(int card_index, char* text, size_t size) {
  snprintf(text, size, "GPU-%08x-0000-0000-0000-%012x", card.machine, card_index);
}

// Each process keeps its usage of a card in the file usage/CARD-PID.
void publish_usage(int card_index, size_t bytes) {
  char path[PATH_SIZE];
  snprintf(path, sizeof path, "%s/usage/%d-%d", card.folder, card_index, getpid());
  int file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0 || write(file, &bytes, sizeof bytes) < 0) perror("oomfleet: virtual GPU: write the memory usage");
  if (file >= 0) close(file);
}

// Fills a list of MAX_PROCESSES entries and returns its length. It removes the files of processes that have ended.
int list_usage(int card_index, Usage* list) {
  char path[PATH_SIZE];
  snprintf(path, sizeof path, "%s/usage", card.folder);
  DIR* folder = opendir(path);
  if (!folder) return 0;
  int count = 0;
  for (struct dirent* entry; count < MAX_PROCESSES && (entry = readdir(folder));) {
    int index;
    Usage usage;
    if (sscanf(entry->d_name, "%d-%u", &index, &usage.pid) != 2 || index != card_index) continue;
    if (kill(usage.pid, 0) != 0) {
      unlinkat(dirfd(folder), entry->d_name, 0);
      continue;
    }
    int file = openat(dirfd(folder), entry->d_name, O_RDONLY | O_CLOEXEC);
    if (file < 0) continue;
    if (read(file, &usage.bytes, sizeof usage.bytes) == sizeof usage.bytes) list[count++] = usage;
    close(file);
  }
  closedir(folder);
  return count;
}

// Tests put these two files into the machine's folder; desktop.go describes them.
size_t read_desktop(void) {
  char path[PATH_SIZE], mib[32] = "";
  snprintf(path, sizeof path, "%s/desktop", card.folder);
  int file = open(path, O_RDONLY | O_CLOEXEC);
  if (file < 0) return 0;
  bool is_read = read(file, mib, sizeof mib - 1) > 0;
  close(file);
  return is_read ? strtoul(mib, NULL, 10) * MIB : 0;
}

bool imitates_wsl(void) {
  char path[PATH_SIZE];
  snprintf(path, sizeof path, "%s/wsl", card.folder);
  return access(path, F_OK) == 0;
}

size_t sum_usage(int card_index) {
  Usage list[MAX_PROCESSES];
  size_t sum = read_desktop();
  for (int i = list_usage(card_index, list); i-- > 0;) sum += list[i].bytes;
  return sum;
}

// Returns whether this process sees a text for the first time. The text must be a constant.
static bool is_new(const char* text) {
  static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
  static const char* seen[256];
  static size_t count;
  pthread_mutex_lock(&lock);
  size_t i = 0;
  while (i < count && seen[i] != text) i++;
  bool found = i < count;
  if (!found && count < sizeof seen / sizeof *seen) seen[count++] = text;
  pthread_mutex_unlock(&lock);
  return !found;
}

// Adds a line to the file that GPU.Guesses reads.
void report(const char* kind, const char* what) {
  if (!is_new(what)) return;
  char path[PATH_SIZE];
  snprintf(path, sizeof path, "%s/guesses", card.folder);
  FILE* file = fopen(path, "ae");
  if (file) fprintf(file, "%s\t%s\n", kind, what);
  if (!file || fclose(file) != 0) perror("oomfleet: virtual GPU: write a report");
  if (strcmp(kind, "unsupported") == 0) fprintf(stderr, "oomfleet: the virtual GPU does not support %s\n", what);
}

// Reports a call whose result cannot be supplied, and returns its library's error code.
int refuse(const char* function, int status) {
  report("unsupported", function);
  return status;
}
