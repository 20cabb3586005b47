/*
 * A generation is the API and ABI of a library in a range of openais or corosync releases. The test harness selects one
 * by defining GENERATION; see c-tests/src/generation.rs. The number names one release of the range: 2005 is openais of
 * 2005, 74 to 80 are openais 0.74 to 0.80, and 140 is corosync 1.4. Among the development releases, 92 to 97 are
 * corosync 0.92 to 0.97, and 904 is the trunk of April 2009. 200 to 241 are releases of corosync 2; cfg_edge.h and
 * votequorum_edge.h list them.
 */
#ifndef GENERATION_H
#define GENERATION_H

/* Whether lengths and counts are size_t instead of int. */
#define HAS_SIZE_T (GENERATION == 904 || GENERATION == 97 || GENERATION == 140)
/* Whether error codes and dispatch flags have the values of corotypes.h. */
#define HAS_COROTYPES (GENERATION == 93 || GENERATION == 95 || HAS_SIZE_T)
#define HAS_ZERO_COPY HAS_SIZE_T

#endif
