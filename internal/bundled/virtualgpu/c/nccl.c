// NCCL. Small messages really travel between ranks, as files, because they carry shapes, flags and pickled objects.
// Large ones hold values that were never computed, and are dropped.
#include "virtual.h"
// virtual.h comes first, since it selects the features of the headers below.
#include <fcntl.h>
#include <sys/random.h>

#define MAX_INTEGER_MESSAGE MIB
enum { MAX_FLOAT_MESSAGE = 256, POLL_MICROSECONDS = 2000 };
// What NCCL takes outside PyTorch's allocator depends on the links between the cards, so these are cautious guesses.
// Each group took up to 688 MB on four A100s (NVIDIA/nccl#964), and the first one also loads the kernels.
#define FIRST_COMMUNICATOR_BYTES (1024 * MIB)
#define COMMUNICATOR_BYTES (660 * MIB)
// An all-to-all on eight H100s took 3.3 GB (NVIDIA/nccl#1685). A rank has no more than seven such fast links.
#define PEER_BYTES (450 * MIB)
enum { MAX_FAST_PEERS = 7 };

enum { NCCL_SYSTEM_ERROR = 2, NCCL_INVALID_USAGE = 5, ALL_RANKS = -1, NO_COLOR = -1 };
enum { INT8, UINT8, INT32, UINT32, INT64, UINT64, FLOAT16, FLOAT32, FLOAT64, BFLOAT16 };
enum { COPY = -1, SUM, PRODUCT, MAXIMUM, MINIMUM, AVERAGE };

typedef struct {
  uint64_t number;
  char rest[120];
} UniqueId;

typedef struct {
  uint64_t id;
  int size, rank, splits, device, peers;
  bool aborted, connected[MAX_CARDS];
  uint64_t sent[MAX_CARDS], received[MAX_CARDS];
} Communicator;

// A message that is still to be received, and how it joins what its buffer holds.
typedef struct {
  Communicator* communicator;
  int from, type, operation;
  void* buffer;
  size_t bytes;
} Receive;

// Inside a group, ranks send at once but receive only at its end, so that they cannot wait for each other.
static __thread struct {
  int depth, count;
  Receive* pending;
} group;

static size_t type_size(int type) {
  static const char sizes[] = {1, 1, 4, 4, 8, 8, 2, 4, 8, 2};
  return type <= BFLOAT16 ? sizes[type] : 1;  // the 8-bit floats follow
}

static bool travels(size_t bytes, int type) {
  return bytes <= (type <= UINT64 ? MAX_INTEGER_MESSAGE : MAX_FLOAT_MESSAGE);
}

static void name_message(char* path, const Communicator* c, int from, int to, uint64_t number) {
  snprintf(path, PATH_SIZE, "%s/messages/%jx-%d-%d-%ju", card.folder, (uintmax_t)c->id, from, to, (uintmax_t)number);
}

static int post(Communicator* c, int to, const void* buffer, size_t count, int type) {
  size_t bytes = count * type_size(type);
  if (!travels(bytes, type)) return SUCCESS;
  char path[PATH_SIZE], draft[PATH_SIZE + 8];
  name_message(path, c, c->rank, to, c->sent[to]++);
  snprintf(draft, sizeof draft, "%s.new", path);
  int file = open(draft, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  bool written = file >= 0 && write(file, buffer, bytes) == (ssize_t)bytes;
  if (file >= 0) close(file);
  return written && rename(draft, path) == 0 ? SUCCESS : NCCL_SYSTEM_ERROR;
}

#define COMBINE(T)                                                                                    \
  for (T* a = r->buffer, *b = message; (char*)a < (char*)r->buffer + r->bytes; a++, b++) {            \
    if (r->operation == PRODUCT)                                                                      \
      *a *= *b;                                                                                       \
    else if (r->operation == MAXIMUM)                                                                 \
      *a = *a > *b ? *a : *b;                                                                         \
    else if (r->operation == MINIMUM)                                                                 \
      *a = *a < *b ? *a : *b;                                                                         \
    else                                                                                              \
      *a += *b;                                                                                       \
    if (r->operation == AVERAGE && r->from == r->communicator->size - 1) *a /= r->communicator->size; \
  }

// Floats of 16 bits or less keep the first rank's value.
static void combine(const Receive* r, void* message) {
  if (r->operation == COPY)
    memcpy(r->buffer, message, r->bytes);
  else if (r->type == INT8 || r->type == UINT8)
    COMBINE(uint8_t)
  else if (r->type == INT32 || r->type == UINT32)
    COMBINE(int32_t)
  else if (r->type == INT64 || r->type == UINT64)
    COMBINE(int64_t)
  else if (r->type == FLOAT32)
    COMBINE(float)
  else if (r->type == FLOAT64)
    COMBINE(double)
}

static int wait_for(const Receive* r) {
  Communicator* c = r->communicator;
  char path[PATH_SIZE];
  name_message(path, c, r->from, c->rank, c->received[r->from]++);
  int file;
  while ((file = open(path, O_RDONLY | O_CLOEXEC)) < 0) {
    if (__atomic_load_n(&c->aborted, __ATOMIC_RELAXED)) return NCCL_SYSTEM_ERROR;
    usleep(POLL_MICROSECONDS);
  }
  void* message = malloc(r->bytes + 1);
  bool matches = read(file, message, r->bytes + 1) == (ssize_t)r->bytes;
  if (matches) combine(r, message);
  free(message);
  close(file);
  unlink(path);
  return matches ? SUCCESS : refuse("ranks that disagree on the size of a collective", NCCL_INVALID_USAGE);
}

static void expect(Communicator* c, int from, void* buffer, size_t count, int type, int operation) {
  size_t bytes = count * type_size(type);
  if (!travels(bytes, type)) return;
  group.pending = realloc(group.pending, (group.count + 1) * sizeof(Receive));
  group.pending[group.count++] = (Receive){c, from, type, operation, buffer, bytes};
}

// Ends a call: outside a group, it waits for the expected messages.
static int finish(int status) {
  if (group.depth > 0) return status;
  for (int i = 0; i < group.count && status == SUCCESS; i++) status = wait_for(&group.pending[i]);
  group.count = 0;
  return status;
}

API int ncclGroupStart(void) {
  group.depth++;
  return SUCCESS;
}

API int ncclGroupEnd(void) {
  group.depth--;
  return finish(SUCCESS);
}

// Sends to one rank or to all. With `scatter`, each rank gets its own part of the buffer.
static int post_to(Communicator* c, int root, const char* buffer, size_t count, int type, bool scatter) {
  int status = SUCCESS;
  for (int to = 0; to < c->size && status == SUCCESS; to++) {
    const char* part = buffer + (scatter ? to * count * type_size(type) : 0);
    if (root == ALL_RANKS || root == to) status = post(c, to, part, count, type);
  }
  return status;
}

// Expects a message from every rank. COPY puts them side by side; other operations reduce them.
static void expect_all(Communicator* c, char* buffer, size_t count, int type, int operation) {
  for (int from = 0; from < c->size; from++) {
    char* part = buffer + (operation == COPY ? from * count * type_size(type) : 0);
    expect(c, from, part, count, type, from == 0 ? COPY : operation);
  }
}

// Buffers are never given back, so that the recorder cannot miss them.
static int add_buffers(const Communicator* c, size_t bytes) {
  report("outside", "NCCL's buffers");
  return add_usage(c->device, bytes) == SUCCESS ? SUCCESS : NCCL_SYSTEM_ERROR;
}

// The first direct message to or from a peer makes buffers for it.
static int connect_peer(Communicator* c, int peer) {
  if (peer == c->rank || c->connected[peer]) return SUCCESS;
  c->connected[peer] = true;
  return ++c->peers <= MAX_FAST_PEERS ? add_buffers(c, PEER_BYTES) : SUCCESS;
}

API int ncclSend(const void* in, size_t count, int type, int to, Communicator* c) {
  return connect_peer(c, to) ?: post(c, to, in, count, type);
}

API int ncclRecv(void* out, size_t count, int type, int from, Communicator* c) {
  expect(c, from, out, count, type, COPY);
  return finish(connect_peer(c, from));
}

API int ncclBroadcast(const void* in, void* out, size_t count, int type, int root, Communicator* c) {
  expect(c, root, out, count, type, COPY);
  return finish(c->rank == root ? post_to(c, ALL_RANKS, in, count, type, false) : SUCCESS);
}

API int ncclBcast(void* buffer, size_t count, int type, int root, Communicator* c) {
  return ncclBroadcast(buffer, buffer, count, type, root, c);
}

API int ncclReduce(const void* in, void* out, size_t count, int type, int operation, int root, Communicator* c) {
  if (root == ALL_RANKS || root == c->rank) expect_all(c, out, count, type, operation);
  return finish(post_to(c, root, in, count, type, false));
}

API int ncclAllReduce(const void* in, void* out, size_t count, int type, int operation, Communicator* c) {
  return ncclReduce(in, out, count, type, operation, ALL_RANKS, c);
}

API int ncclGather(const void* in, void* out, size_t count, int type, int root, Communicator* c) {
  return ncclReduce(in, out, count, type, COPY, root, c);
}

API int ncclAllGather(const void* in, void* out, size_t count, int type, Communicator* c) {
  return ncclGather(in, out, count, type, ALL_RANKS, c);
}

API int ncclReduceScatter(const void* in, void* out, size_t count, int type, int operation, Communicator* c) {
  expect_all(c, out, count, type, operation);
  return finish(post_to(c, ALL_RANKS, in, count, type, true));
}

API int ncclAlltoAll(const void* in, void* out, size_t count, int type, Communicator* c) {
  int status = SUCCESS;
  for (int peer = 0; peer < c->size && status == SUCCESS; peer++) status = connect_peer(c, peer);
  return status ?: ncclReduceScatter(in, out, count, type, COPY, c);
}

API int ncclRedOpCreatePreMulSum(int* operation) {
  return ANSWER(operation, SUM);  // only gradients are scaled so, and their values are unknown anyway
}

API int ncclGetUniqueId(UniqueId* id) {
  memset(id, 0, sizeof *id);
  return getrandom(&id->number, sizeof id->number, 0) < 0 ? NCCL_SYSTEM_ERROR : SUCCESS;
}

static int create_communicator(Communicator** c, Communicator wanted) {
  static int created[MAX_CARDS];
  if (wanted.size > MAX_CARDS) return refuse("more than 64 ranks", NCCL_INVALID_USAGE);
  *c = malloc(sizeof(Communicator));
  **c = wanted;
  return add_buffers(*c, created[wanted.device]++ == 0 ? FIRST_COMMUNICATOR_BYTES : COMMUNICATOR_BYTES);
}

API int ncclCommInitRank(Communicator** c, int size, UniqueId id, int rank) {
  return create_communicator(c,
                             (Communicator){.id = id.number, .size = size, .rank = rank, .device = current_device()});
}
ALIAS(ncclCommInitRankConfig, ncclCommInitRank);

API int ncclCommInitAll(Communicator** all, int size, const int* devices) {
  UniqueId id;
  int status = ncclGetUniqueId(&id);
  for (int rank = 0; rank < size && status == SUCCESS; rank++) {
    Communicator wanted = {.id = id.number, .size = size, .rank = rank, .device = devices ? devices[rank] : rank};
    status = create_communicator(&all[rank], wanted);
  }
  return status;
}

// The ranks of one color form a new communicator, in the order of their keys.
API int ncclCommSplit(Communicator* parent, int color, int key, Communicator** child) {
  struct {
    int color, key;
  } own = {color, key}, all[MAX_CARDS];
  int depth = group.depth;
  group.depth = 0;  // the answer is needed now
  int status = ncclAllGather(&own, all, 2, INT32, parent), size = 0, rank = 0;
  group.depth = depth;
  for (int i = 0; i < parent->size && status == SUCCESS; i++) {
    if (all[i].color != color) continue;
    size++;
    rank += all[i].key < key || (all[i].key == key && i < parent->rank);
  }
  UniqueId id = {.number = (parent->id * 1000003 + ++parent->splits) * 4294967311u + color};
  *child = NULL;
  return status != SUCCESS || color == NO_COLOR ? status : ncclCommInitRank(child, size, id, rank);
}

API int ncclCommAbort(Communicator* c) {
  if (c) __atomic_store_n(&c->aborted, true, __ATOMIC_RELAXED);
  return SUCCESS;
}

API int ncclCommCount(const Communicator* c, int* size) { return ANSWER(size, c->size); }

API int ncclCommUserRank(const Communicator* c, int* rank) { return ANSWER(rank, c->rank); }

API int ncclCommGetAsyncError(UNUSED Communicator* c, int* error) { return ANSWER(error, SUCCESS); }
