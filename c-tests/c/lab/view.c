/*
 * view NODES
 *
 * Prints this node's quorum state on one line: quorate or not, the vote counts, and "ID:VOTES/EXPECTED" for each of the
 * nodes 1 to NODES, or "-" for a node that is not a member. All members of a ring must print the same line.
 * It prints "not ready" instead if it cannot connect or read the state.
 */
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char **argv)
{
	quorum_handle_t quorum = 0;
	votequorum_handle_t votes = 0;
	struct votequorum_info info;
	int quorate = -1, nodes = argc > 1 ? atoi(argv[1]) : 0;

	if (quorum_initialize(&quorum, NULL, NULL) != CS_OK || votequorum_initialize(&votes, NULL) != CS_OK ||
	    quorum_getquorate(quorum, &quorate) != CS_OK || votequorum_getinfo(votes, 0, &info) != CS_OK) {
		puts("not ready");
		return 0;
	}
	printf("quorate %d, expected %u, total %u, quorum %u, flags %#x, nodes", quorate, info.highest_expected,
	       info.total_votes, info.quorum, info.flags);
	for (int node = 1; node <= nodes; node++) {
		if (votequorum_getinfo(votes, node, &info) != CS_OK || info.node_state != VOTEQUORUM_NODESTATE_MEMBER)
			printf(" -");
		else
			printf(" %d:%u/%u", node, info.node_votes, info.node_expected_votes);
	}
	putchar('\n');
	return 0;
}
