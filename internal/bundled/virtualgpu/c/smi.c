// nvidia-smi, as far as scripts use it to choose a card, size a batch or log memory. Any other use is reported.
#include "virtual.h"
// virtual.h comes first, since it selects the features of the header below.
#include <getopt.h>

enum { BAD_ARGUMENT = 2, NO_SUCH_CARD = 6 };

static bool with_units = true;

// A card as one row of a query sees it. In a list of processes, `used` is what one of them holds.
typedef struct {
  int index;
  unsigned pid;
  size_t total, reserved, used, free;  // in MiB
  char uuid[64];
} Row;

static Row read_row(int index) {
  size_t usable = card.total / MIB;
  Row row = {.index = index, .reserved = card.reserved / MIB, .used = sum_usage(index) / MIB};
  row.total = usable + row.reserved;
  row.free = row.used < usable ? usable - row.used : 0;
  write_uuid(index, row.uuid, sizeof row.uuid);
  return row;
}

// Prints a field's value, or its heading if there is no row.
static void print_field(const char* field, const Row* row) {
  const Row r = row ? *row : (Row){0};
  char capability[16], bus[24];
  snprintf(capability, sizeof capability, "%d.%d", card.major, card.minor);
  snprintf(bus, sizeof bus, "00000000:%02X:00.0", r.index);
  // clang-format off
  const struct { const char *prefix, *unit; size_t number; const char* text; } fields[] = {
      {"index", "", r.index, NULL}, {"count", "", card.count, NULL}, {"pid", "", r.pid, NULL},
      {"memory.total", "MiB", r.total, NULL}, {"memory.free", "MiB", r.free, NULL}, {"memory.used", "MiB", r.used, NULL},
      {"memory.reserved", "MiB", r.reserved, NULL}, {"used_", "MiB", r.used, NULL},
      {"utilization.", "%", 0, NULL}, {"fan.", "%", 0, NULL},
      {"temperature.", "", IDLE_CELSIUS, NULL}, {"clocks.", "MHz", CLOCK_KHZ / 1000, NULL},
      {"power.draw", "W", IDLE_WATTS, NULL}, {"power.", "W", MAX_WATTS, NULL},
      {"name", "", 0, card.name}, {"gpu_name", "", 0, card.name}, {"uuid", "", 0, r.uuid}, {"gpu_uuid", "", 0, r.uuid},
      {"driver_version", "", 0, DRIVER_VERSION}, {"compute_cap", "", 0, capability},
      {"pci.bus_id", "", 0, bus}, {"gpu_bus_id", "", 0, bus}, {"", "", 0, "[N/A]"}}, *f = fields;
  // clang-format on
  while (strncmp(field, f->prefix, strlen(f->prefix)) != 0) f++;
  if (!row) {
    printf(*f->unit ? "%s [%s]" : "%s", field, f->unit);
  } else if (f->text) {
    printf("%s", f->text);
  } else {
    printf(*f->unit && with_units ? "%zu %s" : "%zu", f->number, f->unit);
  }
}

static void print_row(const char* query, const Row* row) {
  char* fields = strdup(query);
  for (char* field = strtok(fields, ", "); field;) {
    print_field(field, row);
    field = strtok(NULL, ", ");
    printf(field ? ", " : "\n");
  }
  free(fields);
}

static void print_card(int mode, const char* query, Row r) {
  Usage list[MAX_PROCESSES];
  if (mode == 'g') print_row(query, &r);
  for (int i = mode == 'a' ? list_usage(r.index, list) : 0; i-- > 0;) {
    r.pid = list[i].pid;
    r.used = list[i].bytes / MIB;
    print_row(query, &r);
  }
  if (mode == 'L') printf("GPU %d: %s (UUID: %s)\n", r.index, card.name, r.uuid);
  if (mode == 'q') {
    printf("GPU 00000000:%02X:00.0\n    FB Memory Usage\n        Total : %zu MiB\n        Reserved : %zu MiB\n",
           r.index, r.total, r.reserved);
    printf("        Used : %zu MiB\n        Free : %zu MiB\n\n", r.used, r.free);
  }
  if (!mode) printf("| %3d  %s | %6zuMiB / %6zuMiB | 0%% Default |\n", r.index, card.name, r.used, r.total);
}

// Returns whether a list of indices or UUIDs names a card.
static bool is_listed(const char* list, const Row* row) {
  char padded[PATH_SIZE], index[16];
  snprintf(padded, sizeof padded, ",%s,", list);
  snprintf(index, sizeof index, ",%d,", row->index);
  return strstr(padded, index) || strstr(list, row->uuid);
}

int main(int count, char** words) {
  // clang-format off
  const struct option options[] = {
      {"query-gpu", 1, NULL, 'g'}, {"query-compute-apps", 1, NULL, 'a'}, {"format", 1, NULL, 'F'}, {"id", 1, NULL, 'i'},
      {"list-gpus", 0, NULL, 'L'}, {"query", 0, NULL, 'q'}, {"display", 1, NULL, 'd'}, {0}};
  // clang-format on
  const char *query = NULL, *format = "", *ids = NULL;
  int mode = 0, option, shown = 0;
  while ((option = getopt_long(count, words, "i:Lqd:", options, NULL)) != -1 && option != '?') {
    if (strchr("gaLq", option)) mode = option;
    if (strchr("ga", option)) query = optarg;
    if (option == 'F') format = optarg;
    if (option == 'i') ids = optarg;
  }
  if (option == '?' || optind < count) return refuse("an option of nvidia-smi", BAD_ARGUMENT);
  with_units = !strstr(format, "nounits");
  if (query && !strstr(format, "noheader")) print_row(query, NULL);
  if (!mode)
    printf("| NVIDIA-SMI %1$s  Driver Version: %1$s  CUDA Version: %2$d.%3$d |\n", DRIVER_VERSION,
           DRIVER_CUDA_VERSION / 1000, DRIVER_CUDA_VERSION % 1000 / 10);
  for (int i = 0; i < card.count; i++) {
    Row row = read_row(i);
    if (ids && !is_listed(ids, &row)) continue;
    print_card(mode, query, row);
    shown++;
  }
  if (shown == 0) puts("No devices were found");
  return shown ? SUCCESS : NO_SUCH_CARD;
}
