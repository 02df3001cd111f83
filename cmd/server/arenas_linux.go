package server

// In a build with cgo, glibc reserves 64 MiB of address space for the malloc arena of each thread. Under ulimit -v,
// that leaves too little for the Go heap, so the threads share one arena unless MALLOC_ARENA_MAX is set. This has to be
// a C constructor, because the Go runtime starts threads before any init function runs.

/*
#include <malloc.h>
#include <stdlib.h>
#include <sys/resource.h>

#ifdef __GLIBC__
__attribute__((constructor)) static void limit_arenas(void) {
	struct rlimit limit;
	if (getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY && getenv("MALLOC_ARENA_MAX") == NULL) {
		mallopt(M_ARENA_MAX, 1);
	}
}
#endif
*/
import "C"
