/*
 * Includes <evensong/replica.h> alone and twice, in C or C++, and links one function. It also checks the layouts of the
 * first release, which are permanent.
 */
#include <evensong/replica.h>
#include <evensong/replica.h>

#define WORD sizeof(void *)

int main(void)
{
	evensong_stamp_t earlier = { 1, 9 }, later = { 2, 0 };

	return !(evensong_stamp_compare(earlier, later) == -1 && sizeof(evensong_leader_t) == 40 &&
		 offsetof(evensong_update_t, stamp) == 2 * WORD + 16 && offsetof(evensong_loss_t, text) == 24 &&
		 offsetof(evensong_replica_options_t, flags) == 9 * WORD + 4 &&
		 offsetof(evensong_election_options_t, lease_ms) == 4 * WORD + 4 &&
		 offsetof(evensong_replica_options_t, directory) == 9 * WORD + 8 &&
		 offsetof(evensong_election_options_t, directory) == 4 * WORD + 8 &&
		 offsetof(evensong_replica_status_t, directory) == 2 * WORD + 40 + 128 * 16 + 1024);
}
