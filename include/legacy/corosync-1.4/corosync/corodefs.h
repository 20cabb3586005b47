/*
 * Service ids and cluster limits.
 *
 * Generated from the libraries' sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */
#ifndef EVENSONG_CORODEFS_H
#define EVENSONG_CORODEFS_H

#include <netinet/in.h>

/* Name of corosync 1's IPC socket. */
#define COROSYNC_SOCKET_NAME "corosync.ipc"

/* Maximum number of nodes in a cluster. */
#ifdef HAVE_SMALL_MEMORY_FOOTPRINT
#define PROCESSOR_COUNT_MAX 16
#else
#define PROCESSOR_COUNT_MAX 384
#endif

/* Size of an address of any family, in bytes. */
#ifndef TOTEMIP_ADDRLEN
#define TOTEMIP_ADDRLEN (sizeof(struct in6_addr))
#endif

/**
 * Service ids.
 */
enum corosync_service_types {
  EVS_SERVICE = 0,
  CLM_SERVICE = 1,
  AMF_SERVICE = 2,
  CKPT_SERVICE = 3,
  EVT_SERVICE = 4,
  LCK_SERVICE = 5,
  MSG_SERVICE = 6,
  CFG_SERVICE = 7,
  CPG_SERVICE = 8,
  CMAN_SERVICE = 9,
  PCMK_SERVICE = 10,
  CONFDB_SERVICE = 11,
  QUORUM_SERVICE = 12,
  PLOAD_SERVICE = 13,
  TMR_SERVICE = 14,
  VOTEQUORUM_SERVICE = 15,
  NTF_SERVICE = 16,
  AMF_V2_SERVICE = 17,
};

#endif /* EVENSONG_CORODEFS_H */
