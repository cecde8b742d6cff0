// cuDNN chooses its workspaces in closed code. Those of convolutions and recurrent layers are guessed, and reported.
#include "virtual.h"

enum { MAX_DIMENSIONS = 8, ATTENTION_ENGINES = 64, CUDNN_NOT_SUPPORTED = 3000 };
// What cuDNN added to the workspace of attention in recordings of an H200. Open code in PyTorch sizes most of the rest.
enum { ATTENTION_WORKSPACE = 256 };

// From cudnn_graph.h.
enum { TYPE_INT64 = 3, TYPE_DESCRIPTOR = 15 };
enum {
  HEURISTIC_GRAPH = 201,
  HEURISTIC_RESULTS = 202,
  CONFIG_ENGINE = 300,
  CONFIG_KNOBS = 302,
  CONFIG_WORKSPACE = 303,
  CONFIG_SHARED_MEMORY = 304,
  PLAN_CONFIG = 401,
  PLAN_WORKSPACE = 402,
  FIRST_CONVOLUTION_OPERAND = 700,
  LAST_CONVOLUTION_OPERAND = 717,
  GRAPH_OPERATIONS = 801,
  GRAPH_ENGINE_COUNT = 802,
  TENSOR_TYPE = 901,
  TENSOR_DIMENSIONS = 902,
  TENSOR_STRIDES = 903,
  ENGINE_GRAPH = 1300,
  ENGINE_INDEX = 1301,
  FIRST_ENGINE_LIST = 1302,
  LAST_ENGINE_LIST = 1305,
  REDUCTION_INPUT = 1610,
  REDUCTION_OUTPUT = 1611,
  FUSED_ATTENTION_GRADIENT = 2859,
};

// What an operation needs. It passes from the operation to its graph, engine and plan.
typedef struct {
  bool is_convolution, channels_first;
  int64_t operand_bytes;  // of a convolution
  int64_t summed_bytes;   // of attention: gradients that are computed for each query head, and then added up
  int64_t engine;         // 0 is cuDNN's first choice
} Need;

// One type serves for all of cuDNN's descriptors.
typedef struct {
  int data_type, rank;
  int64_t sizes[MAX_DIMENSIONS], strides[MAX_DIMENSIONS];
  Need need;
  int gates, inputs, hidden, layers, directions;  // of a recurrent layer
} Descriptor;

static size_t element_size(const Descriptor* d) {
  enum { DOUBLE = 1, HALF = 2, BFLOAT16 = 9 };
  return d->data_type == DOUBLE ? 8 : d->data_type == HALF || d->data_type == BFLOAT16 ? 2 : 4;
}

API int cudnnCreateTensorDescriptor(Descriptor** d) { return ANSWER(d, calloc(1, sizeof(Descriptor))); }
ALIAS(cudnnCreateFilterDescriptor, cudnnCreateTensorDescriptor);
ALIAS(cudnnCreateRNNDescriptor, cudnnCreateTensorDescriptor);
ALIAS(cudnnCreateRNNDataDescriptor, cudnnCreateTensorDescriptor);
API int cudnnBackendCreateDescriptor(UNUSED int type, Descriptor** d) { return cudnnCreateTensorDescriptor(d); }

API int cudnnDestroyTensorDescriptor(Descriptor* d) {
  free(d);
  return SUCCESS;
}
ALIAS(cudnnDestroyFilterDescriptor, cudnnDestroyTensorDescriptor);
ALIAS(cudnnDestroyRNNDescriptor, cudnnDestroyTensorDescriptor);
ALIAS(cudnnDestroyRNNDataDescriptor, cudnnDestroyTensorDescriptor);
ALIAS(cudnnBackendDestroyDescriptor, cudnnDestroyTensorDescriptor);

API int cudnnGetStream(UNUSED Handle handle, Handle* stream) { return ANSWER(stream, NULL); }

static int64_t bytes_of(const Descriptor* tensor) {
  int64_t bytes = element_size(tensor);
  for (int i = 0; i < tensor->rank; i++) bytes *= tensor->sizes[i];
  return bytes;
}

static void add_operand(Need* need, const Descriptor* tensor) {
  if (tensor->rank == 0) return;  // the convolution's own settings
  need->is_convolution = true;
  need->channels_first |= tensor->rank > 2 && tensor->strides[1] != 1;
  need->operand_bytes += bytes_of(tensor);
}

// Grouped-query attention adds up the gradients of keys and values over the query heads that share them.
static void add_reduction(Descriptor* operation, const Descriptor* output) {
  enum { HEADS = 1 };
  if (output->rank == 4 && output->sizes[HEADS] < operation->sizes[HEADS]) {
    operation->need.summed_bytes = bytes_of(output) / output->sizes[HEADS] * operation->sizes[HEADS];
  }
}

// Tests set this variable to a number, which is the seed of made-up leaps. A job may set it itself.
static const char* read_leap_seed(void) { return getenv("OOMFLEET_VIRTUAL_LEAPS"); }

// Real cuDNN prefers other plans from one shape to the next, and their workspaces can differ by far. Here the first
// plan takes a twentieth of the operands for 4 shapes in 16, and four times them for one. The second always takes less
// than they do, and the third nothing.
static int64_t leaping_workspace_of(Need need, uint64_t seed) {
  if (need.engine > 1) return 0;
  uint64_t hash = ((uint64_t)need.operand_bytes + seed * 1000003) * 0x9E3779B97F4A7C15ULL;
  hash = (hash ^ (hash >> 29)) * 0xBF58476D1CE4E5B9ULL;
  uint64_t draw = (hash >> 40) % 16;
  double first_share = draw == 0 ? 4 : draw < 5 ? 0.05 : 1;
  return (int64_t)((need.engine == 0 ? first_share : 0.4) * (double)need.operand_bytes) | 1;
}

// Tensor cores want channels last, so a channels-first convolution is taken to copy its input, filter and output.
// Its second engine needs no workspace, and PyTorch falls back to it. A workspace that can be refused in this way has
// an odd size, by which package recording knows it.
static int64_t workspace_of(Need need) {
  // The engine that the frontend asks for on a B200, for heads of size 256, plans three times the summed gradients.
  int copies = card.major == 10 && need.engine != 0 ? 3 : 1;
  if (!need.is_convolution) return ATTENTION_WORKSPACE + copies * need.summed_bytes;
  report("optional", "cuDNN's convolutions");
  if (!need.channels_first) return 0;
  const char* seed = read_leap_seed();
  if (seed) return leaping_workspace_of(need, strtoull(seed, NULL, 10));
  return need.engine == 0 ? need.operand_bytes + 1 : 0;
}

API int cudnnBackendSetAttribute(Descriptor* d, int name, int type, int64_t count, const void* values) {
  Descriptor* const* others = values;
  if ((name == TENSOR_DIMENSIONS || name == TENSOR_STRIDES) && count > MAX_DIMENSIONS) return CUDNN_NOT_SUPPORTED;
  if (name == TENSOR_TYPE) d->data_type = *(int*)values;
  if (name == TENSOR_DIMENSIONS) d->rank = count;
  if (name == TENSOR_DIMENSIONS) memcpy(d->sizes, values, count * sizeof(int64_t));
  if (name == TENSOR_STRIDES) memcpy(d->strides, values, count * sizeof(int64_t));
  if (name == ENGINE_INDEX) d->need.engine = *(int64_t*)values;
  if (name == FUSED_ATTENTION_GRADIENT) report("workspace", "cuDNN's fused backward pass of attention");
  if (type != TYPE_DESCRIPTOR || count == 0 || !others[0]) return SUCCESS;
  if (name >= FIRST_CONVOLUTION_OPERAND && name <= LAST_CONVOLUTION_OPERAND) add_operand(&d->need, others[0]);
  if (name == REDUCTION_INPUT) memcpy(d->sizes, others[0]->sizes, sizeof d->sizes);
  if (name == REDUCTION_OUTPUT) add_reduction(d, others[0]);
  if (name == GRAPH_OPERATIONS || name == HEURISTIC_GRAPH || name == ENGINE_GRAPH || name == CONFIG_ENGINE ||
      name == PLAN_CONFIG) {
    d->need = others[0]->need;
  }
  for (int i = 1; name == GRAPH_OPERATIONS && i < count; i++) d->need.summed_bytes += others[i]->need.summed_bytes;
  return SUCCESS;
}

// A convolution has two engines, or three if its workspaces leap. Any other graph has many equal ones, since cuDNN's
// frontend asks for some by their number, and its heuristics propose one. They have no knobs or notes.
API int cudnnBackendGetAttribute(const Descriptor* d, int name, int type, int64_t room, int64_t* count, void* values) {
  bool is_empty = name == CONFIG_KNOBS || (name >= FIRST_ENGINE_LIST && name <= LAST_ENGINE_LIST);
  int64_t engines = !d->need.is_convolution ? 1 : read_leap_seed() ? 3 : 2;
  int64_t found = is_empty ? 0 : name == HEURISTIC_RESULTS ? engines : 1;
  if (values && room > 0 && room < found) found = room;
  if (count) *count = found;
  if (is_empty || !values || room == 0) return SUCCESS;
  Descriptor** others = values;
  for (int i = 0; type == TYPE_DESCRIPTOR && i < found && others[i]; i++) {
    others[i]->need = d->need;
    others[i]->need.engine += i;
  }
  if (type == TYPE_INT64) {
    int64_t all = d->need.is_convolution ? engines : ATTENTION_ENGINES;
    *(int64_t*)values = name == GRAPH_ENGINE_COUNT ? all : name == ENGINE_INDEX ? d->need.engine : 0;
  }
  if (name == PLAN_WORKSPACE || name == CONFIG_WORKSPACE) *(int64_t*)values = workspace_of(d->need);
  if (name == CONFIG_SHARED_MEMORY) *(int*)values = 0;
  return SUCCESS;
}

// cudnn.benchmark runs both engines in turn. If the second runs alone, the first one's workspace did not fit.
API int cudnnBackendExecute(UNUSED Handle handle, const Descriptor* plan) {
  static __thread int64_t last_served;
  if (plan->need.engine == 0) last_served = plan->need.operand_bytes;
  if (plan->need.channels_first && plan->need.operand_bytes != last_served) report("fallback", "a convolution");
  return SUCCESS;
}

// Batch normalization is taken to need no workspace.
API int cudnnGetBatchNormalizationForwardTrainingExWorkspaceSize(UNUSED Handle handle, UNUSED int mode, UNUSED int ops,
                                                                 UNUSED Handle x, UNUSED Handle z, UNUSED Handle y,
                                                                 UNUSED Handle scale, UNUSED Handle activation,
                                                                 size_t* size) {
  return ANSWER(size, 0);
}

API int cudnnGetBatchNormalizationBackwardExWorkspaceSize(UNUSED Handle handle, UNUSED int mode, UNUSED int ops,
                                                          UNUSED Handle x, UNUSED Handle y, UNUSED Handle dy,
                                                          UNUSED Handle dz, UNUSED Handle dx, UNUSED Handle scale,
                                                          UNUSED Handle activation, size_t* size) {
  return ANSWER(size, 0);
}

API int cudnnGetBatchNormalizationTrainingExReserveSpaceSize(UNUSED Handle handle, UNUSED int mode, UNUSED int ops,
                                                             UNUSED Handle activation, UNUSED Handle x, size_t* size) {
  return ANSWER(size, 0);
}

API int cudnnSetTensorNdDescriptor(Descriptor* d, int data_type, int rank, const int* sizes) {
  if (rank > MAX_DIMENSIONS) return CUDNN_NOT_SUPPORTED;
  *d = (Descriptor){.data_type = data_type, .rank = rank};
  for (int i = 0; i < rank; i++) d->sizes[i] = sizes[i];
  return SUCCESS;
}

// The CTC loss is taken to copy its scores, and to keep a forward and a backward table for the longest labels allowed.
API int cudnnGetCTCLossWorkspaceSize_v8(UNUSED Handle handle, UNUSED int algorithm, UNUSED Handle loss,
                                        const Descriptor* scores, UNUSED Handle gradients, size_t* size) {
  enum { MAX_STATES = 2 * 256 + 1 };
  report("workspace", "cuDNN's CTC loss");
  *size = bytes_of(scores) + 2 * scores->sizes[0] * scores->sizes[1] * MAX_STATES * sizeof(float);
  return SUCCESS;
}

API int cudnnGetCTCLossWorkspaceSize(Handle handle, const Descriptor* scores, Handle gradients, UNUSED Handle labels,
                                     UNUSED Handle label_lengths, UNUSED Handle input_lengths, int algorithm,
                                     Handle loss, size_t* size) {
  return cudnnGetCTCLossWorkspaceSize_v8(handle, algorithm, loss, scores, gradients, size);
}

// Recurrent layers. Their weights lie in one buffer: all matrices, then all biases.

API int cudnnDropoutGetStatesSize(UNUSED Handle handle, size_t* size) { return ANSWER(size, MIB); }

API int cudnnSetRNNDescriptor_v8(Descriptor* rnn, UNUSED int algorithm, int cell, UNUSED int bias, int bidirectional,
                                 UNUSED int input_mode, int data_type, UNUSED int precision, UNUSED int math,
                                 int inputs, int hidden, int projection, int layers) {
  enum { LSTM = 2, GRU = 3 };
  if (projection && projection != hidden) return refuse("an LSTM with proj_size", CUDNN_NOT_SUPPORTED);
  *rnn = (Descriptor){.data_type = data_type, .inputs = inputs, .hidden = hidden, .layers = layers};
  rnn->gates = cell == LSTM ? 4 : cell == GRU ? 3 : 1;
  rnn->directions = bidirectional ? 2 : 1;
  return SUCCESS;
}

API int cudnnSetRNNDataDescriptor(Descriptor* data, UNUSED int data_type, UNUSED int layout, int steps, int batch) {
  *data = (Descriptor){.rank = 2, .sizes = {steps, batch}};
  return SUCCESS;
}

// cuDNN counts each direction of a layer as a layer.
static size_t inputs_of(const Descriptor* rnn, int layer) {
  return layer < rnn->directions ? rnn->inputs : rnn->hidden * rnn->directions;
}

static size_t weights_before(const Descriptor* rnn, int layer) {
  size_t count = 0;
  for (int i = 0; i < layer; i++) count += (inputs_of(rnn, i) + rnn->hidden) * rnn->gates * rnn->hidden;
  return count;
}

API int cudnnGetRNNWeightSpaceSize(UNUSED Handle handle, const Descriptor* rnn, size_t* size) {
  size_t layers = rnn->layers * rnn->directions;
  *size = element_size(rnn) * (weights_before(rnn, layers) + layers * 2 * rnn->gates * rnn->hidden);
  return SUCCESS;
}

// A layer has one matrix and bias for each gate of its input, followed by one for each gate of its state.
API int cudnnGetRNNWeightParams(UNUSED Handle handle, const Descriptor* rnn, int layer, UNUSED size_t size,
                                char* weights, int index, Descriptor* matrix, char** matrix_at, Descriptor* bias,
                                char** bias_at) {
  size_t hidden = rnn->hidden, inputs = inputs_of(rnn, layer), gates = rnn->gates;
  bool is_input = index < rnn->gates;
  size_t before = hidden * (is_input ? index * inputs : gates * inputs + (index - gates) * hidden);
  size_t matrices = weights_before(rnn, rnn->layers * rnn->directions);
  Descriptor shape = {.data_type = rnn->data_type, .rank = 3, .sizes = {1, hidden, 1}};
  if (bias) *bias = shape;
  shape.sizes[2] = is_input ? inputs : hidden;
  if (matrix) *matrix = shape;
  if (matrix_at) *matrix_at = weights + element_size(rnn) * (weights_before(rnn, layer) + before);
  if (bias_at) *bias_at = weights + element_size(rnn) * (matrices + (layer * 2 * gates + index) * hidden);
  return SUCCESS;
}

API int cudnnGetTensorNdDescriptor(const Descriptor* d, int room, int* data_type, int* rank, int* sizes, int* strides) {
  *data_type = d->data_type;
  *rank = d->rank;
  for (int i = 0; i < d->rank && i < room; i++) {
    sizes[i] = d->sizes[i];
    strides[i] = 1;
  }
  return SUCCESS;
}

// The workspace is taken to hold every gate of every step. For the backward pass, the states are kept too.
API int cudnnGetRNNTempSpaceSizes(UNUSED Handle handle, const Descriptor* rnn, int training, const Descriptor* data,
                                  size_t* workspace, size_t* kept) {
  report("workspace", "cuDNN's recurrent layers");
  size_t states = element_size(rnn) * data->sizes[0] * data->sizes[1] * rnn->hidden * rnn->layers * rnn->directions;
  if (workspace) *workspace = states * rnn->gates;
  if (kept) *kept = training ? states * (rnn->gates + 2) : 0;
  return SUCCESS;
}
