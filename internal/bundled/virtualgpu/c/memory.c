// The card's memory is address space of this process. Only the pages of small tensors are ever touched.
#include "virtual.h"
// virtual.h comes first, since it selects the features of the headers below.
#include <pthread.h>
#include <sys/mman.h>

#define SPACE_SIZE ((size_t)4 << 40)
#define PAGE (2 * MIB)
// The allocator of older torch releases prefers the lowest of equal blocks, so addresses follow the real driver's
// policy. internal/memory/allocator/internal/caching/driver.go describes it and says how it was found.
#define CHUNK (32 * MIB)
#define GAP_SLACK (30 * MIB)
// Larger copies to the card are dropped, and larger copies from it give zeros.
#define MAX_COPY_TO_CARD MIB
#define MAX_COPY_TO_HOST (32 * MIB)

enum { NO_OWNER = -1 };

typedef struct {
  char *start, *end;
} Range;

// A range that was handed out, the chunk that it lies in, and the device that it counts for.
typedef struct {
  Range range, chunk;
  int device;
} Segment;

typedef struct {
  Range range;
  Segment* segments;  // ascending
  int count;
} Space;

// Guards both spaces and the usage.
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static Space card_space, pinned_space;
static size_t usage[MAX_CARDS];

static size_t round_up(size_t size, size_t unit) { return (size + unit - 1) / unit * unit; }
static size_t size_of(Range range) { return range.end - range.start; }
static bool contains(Range range, const void* p) { return (char*)p >= range.start && (char*)p < range.end; }

// If the job sets these, it is told when it has taken more than the card has. No Python can run inside the allocator,
// so `schedule` is Py_AddPendingCall.
API struct {
  int (*schedule)(void* function, void* argument);
  void* function;
} virtual_overflow;

// Lets Python check an address before it reads there.
API bool virtual_is_on_card(const void* address) { return contains(card_space.range, address); }

// Adds to what this process holds of a device. A limited card refuses what does not fit beside all its processes.
int add_usage(int device, int64_t bytes) {
  int index = card_of(device), status = OUT_OF_MEMORY;
  if (index < 0) return INVALID_DEVICE;
  pthread_mutex_lock(&lock);
  bool can_refuse = bytes > 0 && card.limited && !imitates_wsl();
  if (!can_refuse || sum_usage(index) + bytes <= card.total) {
    usage[device] += bytes;
    publish_usage(index, usage[device]);
    status = SUCCESS;
  }
  bool overflows = bytes > 0 && usage[device] > card.total;
  pthread_mutex_unlock(&lock);
  if (overflows && virtual_overflow.function) virtual_overflow.schedule(virtual_overflow.function, NULL);
  return status;
}

static bool map_space(Space* space) {
  char* start =
      mmap(NULL, SPACE_SIZE + CHUNK, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (start == MAP_FAILED) return refuse("a limit on address space (ulimit -v, or vm.overcommit_memory=2)", false);
  start = (char*)round_up((size_t)start, CHUNK);
  madvise(start, SPACE_SIZE, MADV_NOHUGEPAGE);
  madvise(start, SPACE_SIZE, MADV_DONTDUMP);
  space->range = (Range){start, start + SPACE_SIZE};
  return true;
}

// Finds the smallest hole that fits, in the lowest chunk that has one.
static bool find_hole(const Space* space, size_t size, Segment* found) {
  size_t best = SIZE_MAX;
  for (int i = 0; i < space->count; i++) {
    const Segment* s = &space->segments[i];
    bool first = i == 0 || s[-1].chunk.start != s->chunk.start;
    bool last = i == space->count - 1 || s[1].chunk.start != s->chunk.start;
    Range holes[] = {{first ? s->chunk.start : s->range.start, s->range.start},
                     {s->range.end, last ? s->chunk.end : s[1].range.start}};
    for (int h = 0; h < 2; h++) {
      if (size_of(holes[h]) < size || size_of(holes[h]) >= best) continue;
      best = size_of(holes[h]);
      *found = (Segment){.range = {holes[h].start, holes[h].start + size}, .chunk = s->chunk};
    }
    if (last && best != SIZE_MAX) return true;
  }
  return false;
}

// Finds room for a new chunk, at the top of the highest gap.
static bool find_gap(const Space* space, size_t size, Segment* found) {
  size_t length = round_up(size, CHUNK);
  for (int i = space->count; i >= 0; i--) {
    char* end = i < space->count ? space->segments[i].chunk.start : space->range.end;
    char* start = i > 0 ? space->segments[i - 1].chunk.end : space->range.start;
    if (end < start || (size_t)(end - start) < length + GAP_SLACK) continue;
    *found = (Segment){.range = {end - length, end - length + size}, .chunk = {end - length, end}};
    return true;
  }
  return false;
}

static int allocate(Space* space, void** address, size_t size, int device) {
  *address = NULL;
  if (size == 0) return SUCCESS;
  if (size > SPACE_SIZE) return OUT_OF_MEMORY;
  size = round_up(size, PAGE);
  int status = device == NO_OWNER ? start_driver() : cudaSetDevice(device) ?: add_usage(device, size);
  if (status != SUCCESS) return status;
  Segment segment;
  pthread_mutex_lock(&lock);
  if ((space->range.start || map_space(space)) &&
      (find_hole(space, size, &segment) || find_gap(space, size, &segment))) {
    segment.device = device;
    space->segments = realloc(space->segments, (space->count + 1) * sizeof(Segment));
    int i = space->count++;
    for (; i > 0 && space->segments[i - 1].range.start > segment.range.start; i--) {
      space->segments[i] = space->segments[i - 1];
    }
    space->segments[i] = segment;
    *address = segment.range.start;
  }
  pthread_mutex_unlock(&lock);
  if (!*address && device != NO_OWNER) add_usage(device, -size);
  return *address ? SUCCESS : OUT_OF_MEMORY;
}

// Returns the index of the segment that contains an address, or -1. The caller holds the lock.
static int find_segment(const Space* space, const void* address) {
  int i = contains(space->range, address) ? space->count - 1 : -1;
  while (i >= 0 && !contains(space->segments[i].range, address)) i--;
  return i;
}

static int release(Space* space, void* address) {
  Segment segment = {.device = NO_OWNER};
  pthread_mutex_lock(&lock);
  int i = find_segment(space, address);
  if (i >= 0) {
    segment = space->segments[i];
    madvise(segment.range.start, size_of(segment.range), MADV_DONTNEED);
    memmove(&space->segments[i], &space->segments[i + 1], (--space->count - i) * sizeof(Segment));
  }
  pthread_mutex_unlock(&lock);
  return segment.device == NO_OWNER ? SUCCESS : add_usage(segment.device, -size_of(segment.range));
}

API int cudaMalloc(void** address, size_t size) { return allocate(&card_space, address, size, current_device()); }
API int cudaFree(void* address) { return cudaSetDevice(current_device()) ?: release(&card_space, address); }
API int cudaHostAlloc(void** address, size_t size) { return allocate(&pinned_space, address, size, NO_OWNER); }
ALIAS(cudaMallocHost, cudaHostAlloc);
API int cudaFreeHost(void* address) { return release(&pinned_space, address); }

// Managed memory moves between host and card. It is counted as if it all stayed on the card.
ALIAS(cudaMallocManaged, cudaMalloc);

// Expandable segments reserve addresses first, and then map pages into them.
typedef struct {
  size_t size;
  int device;
} Pages;

typedef struct {
  int type, handle_types, location_type, device;
} PageProperties;

API int cuMemAddressReserve(void** address, size_t size) { return allocate(&card_space, address, size, NO_OWNER); }
API int cuMemAddressFree(void* address) { return release(&card_space, address); }
API int cuMemUnmap(void* address, size_t size) {
  return madvise(address, size, MADV_DONTNEED) ? INVALID_VALUE : SUCCESS;
}

API int cuMemGetAllocationGranularity(size_t* size) { return ANSWER(size, PAGE); }

API int cuMemCreate(Pages** pages, size_t size, const PageProperties* properties) {
  int status = cudaSetDevice(properties->device) ?: add_usage(properties->device, size);  // the context comes first
  if (status != SUCCESS) return status;
  *pages = malloc(sizeof(Pages));
  **pages = (Pages){size, properties->device};
  return SUCCESS;
}

API int cuMemRelease(Pages* pages) {
  add_usage(pages->device, -pages->size);
  free(pages);
  return SUCCESS;
}

API int cudaMemGetInfo(size_t* free_bytes, size_t* total) {
  int status = cudaSetDevice(current_device());
  size_t used = sum_usage(card_of(current_device()));
  *total = card.total;
  *free_bytes = used < card.total ? card.total - used : 0;
  return status;
}

// An agent's ballast process fills the card through the driver.
ALIAS(cuMemGetInfo_v2, cudaMemGetInfo);
ALIAS(cuMemAlloc_v2, cudaMalloc);
ALIAS(cuMemFree_v2, cudaFree);

typedef struct {
  enum { UNREGISTERED, PINNED, ON_DEVICE } type;
  int device;
  const void *device_pointer, *host_pointer;
} PointerAttributes;

API int cudaPointerGetAttributes(PointerAttributes* attributes, const void* address) {
  *attributes = (PointerAttributes){UNREGISTERED, current_device(), NULL, address};
  if (contains(pinned_space.range, address)) *attributes = (PointerAttributes){PINNED, 0, address, address};
  pthread_mutex_lock(&lock);
  int i = find_segment(&card_space, address);
  if (i >= 0) {
    int owner = card_space.segments[i].device;
    *attributes = (PointerAttributes){ON_DEVICE, owner == NO_OWNER ? current_device() : owner, address, NULL};
  }
  pthread_mutex_unlock(&lock);
  return SUCCESS;
}

// Triton asks only for a tensor's address as the device sees it.
API int cuPointerGetAttribute(void** value, int attribute, void* address) {
  enum { DEVICE_POINTER = 3 };
  if (attribute != DEVICE_POINTER) return refuse("most attributes of cuPointerGetAttribute", NOT_SUPPORTED);
  return ANSWER(value, address);
}

// Operators like nonzero copy a number that a kernel computed to the host, and size their result by it. No kernel
// runs, so values.py supplies that number here. It also watches `reads`, to report the numbers that it did not know.
typedef struct {
  int64_t count;  // the answer to a read of 2 to 8 bytes; negative to copy what is in memory
  int64_t flag;   // the answer to a read of one byte
  int64_t reads;
} Answer;

// The main thread shares this one with autograd's threads, for which it waits.
API Answer virtual_answer = {.count = -1};

// Python's other threads run beside it, so each has its own.
static __thread Answer own_answer = {.count = -1};
static __thread Answer* answer = &virtual_answer;

API Answer* virtual_use_own_answer(void) {
  answer = &own_answer;
  return answer;
}

API int cudaMemcpy(void* to, const void* from, size_t size) {
  bool to_card = contains(card_space.range, to), to_host = !to_card && contains(card_space.range, from);
  bool is_number = to_host && size <= sizeof(int64_t);
  answer->reads += is_number;
  if (is_number && answer->count >= 0) {
    memcpy(to, size == 1 ? &answer->flag : &answer->count, size);
  } else if (to_host && size > MAX_COPY_TO_HOST) {
    memset(to, 0, size);
  } else if (!to_card || size <= MAX_COPY_TO_CARD) {
    memmove(to, from, size);
  }
  return SUCCESS;
}
ALIAS(cudaMemcpyAsync, cudaMemcpy);

API int cudaMemcpyPeerAsync(void* to, UNUSED int to_device, const void* from, UNUSED int from_device, size_t size) {
  return cudaMemcpy(to, from, size);
}

API int cudaMemcpy2DAsync(char* to, size_t to_pitch, const char* from, size_t from_pitch, size_t width, size_t height) {
  if (contains(card_space.range, to) && width * height > MAX_COPY_TO_CARD) return SUCCESS;
  for (size_t row = 0; row < height; row++) memmove(to + row * to_pitch, from + row * from_pitch, width);
  return SUCCESS;
}

API int cudaMemset(void* address, int value, size_t size) {
  if (size <= MAX_COPY_TO_CARD) memset(address, value, size);
  return SUCCESS;
}
ALIAS(cudaMemsetAsync, cudaMemset);
