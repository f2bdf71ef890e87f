/* Answers the questions that torch asks about a device, as one idle H800 would. It is preloaded in
 * place of NVIDIA's driver. It can neither allocate memory nor launch a kernel. */
#include "driver_types.h"

#define KIB ((size_t)1024)

cudaError_t cudaGetDeviceProperties(struct cudaDeviceProp *properties, int device) {
    *properties = (struct cudaDeviceProp){
        .name = "Pretended H800",
        .major = 9,
        .minor = 0,
        .multiProcessorCount = 132,
        .warpSize = 32,
        .totalGlobalMem = 80 * KIB * KIB * KIB,
        .l2CacheSize = 50 * KIB * KIB,
        .regsPerBlock = 64 * KIB,
        .regsPerMultiprocessor = 64 * KIB,
        .maxThreadsPerBlock = 1024,
        .maxThreadsPerMultiProcessor = 2048,
        .sharedMemPerBlock = 48 * KIB,
        .sharedMemPerBlockOptin = 227 * KIB,
        .sharedMemPerMultiprocessor = 228 * KIB,
        .maxGridSize = {0x7fffffff, 0xffff, 0xffff},
    };
    return cudaSuccess;
}

static cudaError_t answer(int *result, int value) {
    *result = value;
    return cudaSuccess;
}

cudaError_t cudaGetDeviceCount(int *count) { return answer(count, 1); }
cudaError_t cudaGetDevice(int *device) { return answer(device, 0); }
cudaError_t cudaDriverGetVersion(int *version) { return answer(version, 13000); }
cudaError_t cudaStreamIsCapturing(cudaStream_t stream, int *status) { return answer(status, 0); }

cudaError_t cudaDeviceGetStreamPriorityRange(int *least, int *greatest) {
    *least = 0;
    return answer(greatest, -1);
}

int cuDevicePrimaryCtxGetState(int device, unsigned *flags, int *active) {
    *flags = 0;
    return answer(active, 0);
}

cudaError_t cudaSetDevice(int device) { return cudaSuccess; }
cudaError_t cudaDeviceSynchronize(void) { return cudaSuccess; }
cudaError_t cudaGetLastError(void) { return cudaSuccess; }
cudaError_t cudaPeekAtLastError(void) { return cudaSuccess; }
