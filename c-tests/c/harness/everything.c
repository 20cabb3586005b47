/* Calls into several libraries, to show that one program can link with all of them, also statically. */
#include <corosync/corodefs.h>
#include <corosync/corotypes.h>
#include <corosync/cpg.h>
#include <corosync/evs.h>
#include <corosync/hdb.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include <stdio.h>

int main(void)
{
	cpg_handle_t cpg = 0;
	evs_handle_t evs = 0;
	quorum_handle_t quorum = 0;
	votequorum_handle_t votequorum = 0;
	cs_error_t first = cpg_initialize(&cpg, NULL), second = evs_initialize(&evs, NULL);

	printf("cpg %s, evs %s\n", cs_strerror(first), cs_strerror(second));
	printf("quorum %s, votequorum %s\n", cs_strerror(quorum_initialize(&quorum, NULL, NULL)),
	       cs_strerror(votequorum_initialize(&votequorum, NULL)));
	if (first == CS_OK)
		printf("%s\n", cs_strerror(cpg_finalize(cpg)));
	if (second == CS_OK)
		printf("%s\n", cs_strerror(evs_finalize(evs)));
	return 0;
}
