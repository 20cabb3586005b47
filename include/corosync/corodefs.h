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
  /**
   * Configuration map.
   */
  CMAP_SERVICE = 0,
  /**
   * Cluster control.
   */
  CFG_SERVICE = 1,
  /**
   * Closed process groups.
   */
  CPG_SERVICE = 2,
  /**
   * Quorum.
   */
  QUORUM_SERVICE = 3,
  /**
   * Load generator.
   */
  PLOAD_SERVICE = 4,
  /**
   * Vote-based quorum.
   */
  VOTEQUORUM_SERVICE = 5,
  /**
   * Resource monitor.
   */
  MON_SERVICE = 6,
  /**
   * Watchdog.
   */
  WD_SERVICE = 7,
};

#endif /* EVENSONG_CORODEFS_H */
