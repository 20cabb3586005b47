/*
 * Reproduces how dlm_controld, gfs_controld, cmirrord, ocfs2_controld and fence_xvmd use the checkpoint service. See
 * saf.h for how the steps are run.
 */
#include "checkpoints.h"
#include <corosync/cpg.h>

static cpg_handle_t group;
static int announced = -1;

static void on_message(cpg_handle_t handle, const struct cpg_name *name, uint32_t node, uint32_t pid, void *data,
		       size_t size)
{
	(void)handle, (void)name, (void)node, (void)pid;
	memcpy(&announced, data, size);
}

STEP(join)
{
	OK(cpg_initialize(&group, &(cpg_callbacks_t){ on_message, NULL }));
	EVENTUALLY(cpg_join(group, &(struct cpg_name){ 3, "dlm" }) == CS_OK);
	OK(cpg_dispatch(group, CS_DISPATCH_ONE));
}

/* Returns a section id. The ids are scrambled, so that their sorted order differs from their creation order. */
static const char *inode(int index)
{
	static char id[32];

	sprintf(id, "r%d", index * 7919 % 1000);
	return id;
}

/* Replaces the checkpoint with one of n sections, some of them empty, and announces it over cpg. */
STEP(dlm_store)
{
	if (checkpoint) {
		OK(saCkptCheckpointUnlink(service, NAME("plocks")));
		EQUAL(status().checkpointCreationAttributes.retentionDuration, SA_TIME_END);
		OK(saCkptCheckpointClose(checkpoint));
	}
	OK(open_checkpoint(NAME("plocks"), ATTRIBUTES(SA_TIME_END, n + 1, n ? 8 : 0), CREATE));
	for (int i = 0; i < n; i++)
		OK(create(inode(i), "12345678", i % 9));
	EVENTUALLY(cpg_mcast_joined(group, CPG_TYPE_AGREED, &(struct iovec){ &n, sizeof(n) }, 1) == CS_OK);
}

/* Waits until a checkpoint of n sections is announced, and checks the sections in the order of their creation. */
STEP(dlm_retrieve)
{
	SaCkptSectionIterationHandleT iteration;
	SaCkptSectionDescriptorT section;
	int i = 0;

	while (announced != n)
		OK(cpg_dispatch(group, CS_DISPATCH_ONE));
	OK(open_checkpoint(NAME("plocks"), NULL, READ));
	OK(saCkptSectionIterationInitialize(checkpoint, SA_CKPT_SECTIONS_ANY, 0, &iteration));
	while (saCkptSectionIterationNext(iteration, &section) == SA_AIS_OK) {
		if (!section.sectionId.idLen)
			continue;
		CHECK(!strcmp((char *)section.sectionId.id, inode(i)));
		EQUAL(section.sectionSize, i % 9);
		CHECK(contains(inode(i++), "12345678", section.sectionSize));
	}
	EQUAL(i, n);
	OK(saCkptSectionIterationFinalize(iteration));
	OK(saCkptCheckpointClose(checkpoint));
}

static const char *const bitmaps[] = { "sync_bits", "clean_bits", "recovering_region" };

/* Two nodes may export the same bitmaps. n is 1 for the second, whose sections already exist. */
STEP(cmirror_export)
{
	OK(open_checkpoint(NAME("bitmaps"), ATTRIBUTES(SA_TIME_END, 4, 32), CREATE));
	for (int i = 0; i < 3; i++)
		EQUAL(create(bitmaps[i], bitmaps[i], strlen(bitmaps[i])), n ? SA_AIS_ERR_EXIST : SA_AIS_OK);
	OK(saCkptCheckpointClose(checkpoint));
}

STEP(cmirror_import)
{
	SaCkptSectionIterationHandleT iteration;
	SaCkptSectionDescriptorT sections[4];

	OK(open_checkpoint(NAME("bitmaps"), NULL, READ));
	OK(saCkptCheckpointUnlink(service, NAME("bitmaps")));
	OK(saCkptSectionIterationInitialize(checkpoint, SA_CKPT_SECTIONS_ANY, SA_TIME_END, &iteration));
	for (int i = 0; i < 4; i++)
		EQUAL(saCkptSectionIterationNext(iteration, &sections[i]), i < 3 ? SA_AIS_OK : SA_AIS_ERR_NO_SECTIONS);
	for (int i = 0; i < 3; i++)
		CHECK(contains((char *)sections[i].sectionId.id, bitmaps[i], strlen(bitmaps[i])));
	OK(saCkptCheckpointClose(checkpoint));
}

STEP(ocfs2_store)
{
	OK(open_checkpoint(NAME("ocfs2"), ATTRIBUTES(0, 4, 32), CREATE));
	FAILS(NOT_EXIST, saCkptSectionOverwrite(checkpoint, ID("protocol"), "1.0", 3));
	OK(create("protocol", "1.0", 3));
	OK(saCkptSectionOverwrite(checkpoint, ID("protocol"), "1.1", 3));
}

STEP(ocfs2_load)
{
	OK(open_checkpoint(NAME("ocfs2"), NULL, READ));
	CHECK(contains("protocol", "1.1", 3));
}

/* Waits until the checkpoint of the step "ocfs2_store" has been removed. */
STEP(ocfs2_gone)
{
	/*
	 * While the checkpoint exists, opening it with different attributes fails with SA_AIS_ERR_EXIST. Such a failed
	 * open takes no reference. Polling with an open that succeeds would take one, and then this step's own close
	 * could be what removes the checkpoint.
	 */
	EVENTUALLY(open_checkpoint(NAME("ocfs2"), ATTRIBUTES(0, 5, 32), CREATE) == SA_AIS_OK);
	EQUAL(status().numberOfSections, 0);
	OK(saCkptCheckpointClose(checkpoint));
}

/* Records n as the owner of a virtual machine. Unless n is 1, the previous owner must be n - 1. */
STEP(fence_xvmd)
{
	SaCkptIOVectorElementT element = { *ID("guest"), &n, sizeof(n), 0, 0 };

	OK(open_checkpoint(NAME("vm_states"), ATTRIBUTES(SA_TIME_ONE_HOUR, 64, 32), CREATE));
	if (n == 1) {
		FAILS(NOT_EXIST, saCkptCheckpointWrite(checkpoint, &element, 1, NULL));
		OK(create("guest", &n, sizeof(n)));
	} else {
		CHECK(contains("guest", &(int){ n - 1 }, sizeof(n)));
		OK(saCkptCheckpointWrite(checkpoint, &element, 1, NULL));
	}
	FAILS(BAD_OPERATION, saCkptCheckpointSynchronize(checkpoint, LONG));
	OK(saCkptCheckpointClose(checkpoint));
}
