/* Helpers for the test clients of the checkpoint service, ckpt.c and daemons.c. */
#include "saf.h"
#include <saCkpt.h>

#define ID(text) (&(SaCkptSectionIdT){ strlen(text), (SaUint8T *)(text) })
#define READ SA_CKPT_CHECKPOINT_READ
#define WRITE SA_CKPT_CHECKPOINT_WRITE
#define CREATE (READ | WRITE | SA_CKPT_CHECKPOINT_CREATE)
#define ATTRIBUTES(retention, sections, size) \
	(&(SaCkptCheckpointCreationAttributesT){ SA_CKPT_WR_ALL_REPLICAS, (sections) * (size), retention, sections, size, 32 })

static SaCkptHandleT service;
static SaCkptCheckpointHandleT checkpoint;

/* Opens a checkpoint as the daemons in daemons.c do: without callbacks, and with a timeout of 0. */
static SaAisErrorT open_checkpoint(const SaNameT *name, const SaCkptCheckpointCreationAttributesT *attributes, int flags)
{
	if (!service)
		OK(saCkptInitialize(&service, NULL, VERSION('B', 1)));
	return saCkptCheckpointOpen(service, name, attributes, flags, 0, &checkpoint);
}

static SaAisErrorT create(const char *id, const void *data, size_t size)
{
	return saCkptSectionCreate(checkpoint, &(SaCkptSectionCreationAttributesT){ ID(id), SA_TIME_END }, data, size);
}

/* Returns whether the section `id` holds exactly these bytes. */
static int contains(const char *id, const void *data, size_t size)
{
	SaCkptIOVectorElementT element = { *ID(id), malloc(size + 1), size + 1, 0, 0 };

	OK(saCkptCheckpointRead(checkpoint, &element, 1, NULL));
	int same = element.readSize == size && !memcmp(element.dataBuffer, data, size);
	free(element.dataBuffer);
	return same;
}

static SaCkptCheckpointDescriptorT status(void)
{
	SaCkptCheckpointDescriptorT descriptor;

	OK(saCkptCheckpointStatusGet(checkpoint, &descriptor));
	return descriptor;
}
