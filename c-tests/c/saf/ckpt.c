/* Tests every function of libSaCkpt, the checkpoint service. See saf.h for how the steps are run. */
#include "checkpoints.h"

#if GENERATION == 5
#define saCkptCheckpointSynchronizeAsync(...) saCkptCheckpointSynchronizeAsync(service, __VA_ARGS__)
#endif

LIFE_CYCLE(Ckpt, 'B', 1)

static int count(SaCkptSectionsChosenT chosen, SaTimeT time)
{
	SaCkptSectionIterationHandleT iteration;
	SaCkptSectionDescriptorT section;
	int found = 0;

	OK(saCkptSectionIterationInitialize(checkpoint, chosen, time, &iteration));
	FAILS(INVALID_PARAM, saCkptSectionIterationNext(iteration, NULL));
	for (; saCkptSectionIterationNext(iteration, &section) == SA_AIS_OK; found++)
		CHECK(section.sectionState == SA_CKPT_SECTION_VALID && recent(section.lastUpdate));
	FAILS(NO_SECTIONS, saCkptSectionIterationNext(iteration, &section));
	OK(saCkptSectionIterationFinalize(iteration));
	FAILS(BAD_HANDLE, saCkptSectionIterationFinalize(iteration));
	return found;
}

static void opening(void)
{
	FAILS(NOT_EXIST, open_checkpoint(NAME("calls"), NULL, READ));
	FAILS(INVALID_PARAM, open_checkpoint(NULL, NULL, READ));
	FAILS(INVALID_PARAM, open_checkpoint(OVERLONG, NULL, READ));
	FAILS(INVALID_PARAM, open_checkpoint(NAME("calls"), NULL, CREATE));
	FAILS(INVALID_PARAM, open_checkpoint(NAME("calls"), ATTRIBUTES(0, 3, 16), READ));
	FAILS(INVALID_PARAM, open_checkpoint(NAME("calls"), ATTRIBUTES(-1, 3, 16), CREATE));
	FAILS(INVALID_PARAM, saCkptCheckpointOpen(service, NAME("calls"), NULL, READ, 0, NULL));
	FAILS(BAD_FLAGS, open_checkpoint(NAME("calls"), NULL, 8));
	FAILS(INIT, saCkptCheckpointOpenAsync(service, 1, NAME("calls"), NULL, READ));
	OK(open_checkpoint(NAME("calls"), ATTRIBUTES(0, 3, 16), CREATE));
	FAILS(EXIST, open_checkpoint(NAME("calls"), ATTRIBUTES(0, 4, 16), CREATE));
	FAILS(BAD_HANDLE, saCkptCheckpointClose(service));
	FAILS(BAD_HANDLE, saCkptFinalize(checkpoint));
	FAILS(BAD_OPERATION, saCkptActiveReplicaSet(checkpoint));
	FAILS(BAD_OPERATION, saCkptCheckpointSynchronize(checkpoint, LONG));
	FAILS(INIT, saCkptCheckpointSynchronizeAsync(checkpoint, 1));
}

static void creation_flags(void)
{
	SaCkptCheckpointCreationAttributesT attributes = *ATTRIBUTES(0, 3, 16);
	const SaCkptCheckpointCreationFlagsT invalid[] = { 0, 3, 5, 6, 7, 8, 11, 16, 17, 1u << 31 | 1 };

	for (size_t i = 0; i < sizeof(invalid) / sizeof(*invalid); i++) {
		attributes.creationFlags = invalid[i];
		FAILS(INVALID_PARAM, open_checkpoint(NAME("flags"), &attributes, CREATE));
	}
}

static void sections(void)
{
	SaCkptSectionIdT generated = SA_CKPT_GENERATED_SECTION_ID;
	SaTimeT later = now() + 100 * LONG;

	FAILS(INVALID_PARAM, saCkptSectionCreate(checkpoint, NULL, "", 0));
	FAILS(INVALID_PARAM, create("a", NULL, 1));
	FAILS(INVALID_PARAM, create("a", "seventeen bytes !", 17));
	OK(create("a", "one", 3));
	FAILS(EXIST, create("a", "", 0));
	OK(create("b", NULL, 0));
	OK(saCkptSectionExpirationTimeSet(checkpoint, ID("b"), 0xffffffff));
	OK(saCkptSectionCreate(checkpoint, &(SaCkptSectionCreationAttributesT){ &generated, later }, "x", 1));
	FAILS(NO_SPACE, create("d", "", 0));
	EQUAL(status().memoryUsed, 4);
	EQUAL(count(SA_CKPT_SECTIONS_ANY, 0), 3);
	EQUAL(count(SA_CKPT_SECTIONS_FOREVER, 0), 2);
	EQUAL(count(SA_CKPT_SECTIONS_LEQ_EXPIRATION_TIME, later), 1);
	EQUAL(count(SA_CKPT_SECTIONS_GEQ_EXPIRATION_TIME, later + 1), 2);
	EQUAL(count(SA_CKPT_SECTIONS_CORRUPTED, 0), 0);
	OK(saCkptSectionExpirationTimeSet(checkpoint, &generated, now() + 5 * MS));
	EVENTUALLY(status().numberOfSections == 2);
	FAILS(NOT_EXIST, saCkptSectionDelete(checkpoint, &generated));
	FAILS(INVALID_PARAM, saCkptSectionDelete(checkpoint, NULL));
	free(generated.id);
}

static void vectors(void)
{
	SaCkptIOVectorElementT vector[] = { { *ID("a"), "ly", 2, 2, 0 }, { *ID("missing"), "two", 3, 1, 0 } };
	SaCkptIOVectorElementT allocated = { *ID("a"), NULL, 0, 1, 0 };
	SaUint32T index = 9;

	FAILS(NOT_EXIST, saCkptCheckpointWrite(checkpoint, vector, 2, &index));
	CHECK(index == 1 && contains("a", "one", 3));
	vector[1].sectionId = *ID("b");
	OK(saCkptCheckpointWrite(checkpoint, vector, 2, NULL));
	CHECK(contains("a", "only", 4) && contains("b", "\0two", 4));
	FAILS(INVALID_PARAM, saCkptCheckpointWrite(checkpoint, NULL, 1, NULL));
	vector[0].dataOffset = ~0ULL;
	FAILS(INVALID_PARAM, saCkptCheckpointWrite(checkpoint, vector, 2, &index));
	EQUAL(index, 0);
	vector[1].dataSize = ~0ULL;
	FAILS(INVALID_PARAM, saCkptCheckpointWrite(checkpoint, vector + 1, 1, NULL));
	OK(saCkptCheckpointRead(checkpoint, &allocated, 1, NULL));
	CHECK(allocated.readSize == 3 && !memcmp(allocated.dataBuffer, "nly", 3));
	allocated.dataOffset = 5;
	FAILS(INVALID_PARAM, saCkptCheckpointRead(checkpoint, &allocated, 1, NULL));
	free(allocated.dataBuffer);
	OK(saCkptSectionOverwrite(checkpoint, ID("a"), "1", 1));
	OK(saCkptSectionDelete(checkpoint, ID("b")));
	EQUAL(status().numberOfSections, 1);
}

static void closing(void)
{
	SaCkptSectionIterationHandleT iteration;

	FAILS(INVALID_PARAM, saCkptSectionIterationInitialize(checkpoint, 6, 0, &iteration));
	OK(saCkptSectionIterationInitialize(checkpoint, SA_CKPT_SECTIONS_ANY, 0, &iteration));
	OK(saCkptCheckpointRetentionDurationSet(checkpoint, SA_TIME_END));
	OK(saCkptCheckpointClose(checkpoint));
	FAILS(BAD_HANDLE, saCkptCheckpointClose(checkpoint));
	FAILS(BAD_HANDLE, saCkptCheckpointSynchronize(checkpoint, 0));
	FAILS(BAD_HANDLE, saCkptSectionIterationFinalize(iteration));
	OK(open_checkpoint(NAME("calls"), NULL, READ));
	FAILS(ACCESS, create("b", "", 0));
	OK(saCkptCheckpointUnlink(service, NAME("calls")));
	FAILS(NOT_EXIST, saCkptCheckpointUnlink(service, NAME("calls")));
	CHECK(contains("a", "1", 1));
	OK(saCkptFinalize(service));
	FAILS(BAD_HANDLE, saCkptCheckpointClose(checkpoint));
}

static void asynchronous(void)
{
	SaCkptCheckpointCreationAttributesT attributes = *ATTRIBUTES(0, 1, 16);

	attributes.creationFlags = SA_CKPT_WR_ACTIVE_REPLICA | SA_CKPT_CHECKPOINT_COLLOCATED;
	OK(saCkptInitialize(&service, &(SaCkptCallbacksT){ on_open, on_done }, VERSION('B', 1)));
	OK(saCkptCheckpointOpenAsync(service, 1, NAME("calls"), NULL, READ));
	OK(saCkptCheckpointOpenAsync(service, 2, NAME("calls"), &attributes, CREATE));
	OK(saCkptDispatch(service, SA_DISPATCH_ONE));
	FAILS(NOT_EXIST, completed.error);
	DISPATCH_UNTIL(Ckpt, service, completed.invocation == 2);
	checkpoint = completed.value;
#if GENERATION >= 80
	FAILS(NOT_EXIST, saCkptCheckpointStatusGet(checkpoint, &(SaCkptCheckpointDescriptorT){ 0 }));
	FAILS(NOT_EXIST, saCkptCheckpointSynchronizeAsync(checkpoint, 9));
	FAILS(NOT_EXIST, create("a", "", 0));
#endif
	OK(saCkptActiveReplicaSet(checkpoint));
	FAILS(EXIST, create("a", "", 0));
	OK(saCkptSectionOverwrite(checkpoint, &(SaCkptSectionIdT)SA_CKPT_DEFAULT_SECTION_ID, "default", 7));
	CHECK(contains("", "default", 7));
	FAILS(TIMEOUT, saCkptCheckpointSynchronize(checkpoint, 0));
	OK(saCkptCheckpointSynchronize(checkpoint, LONG));
	OK(saCkptCheckpointSynchronizeAsync(checkpoint, 3ULL << 40));
	DISPATCH_UNTIL(Ckpt, service, completed.invocation == 3ULL << 40);
	OK(completed.error);
	OK(open_checkpoint(NAME("all replicas"), ATTRIBUTES(0, 1, 16), CREATE));
	FAILS(BAD_OPERATION, saCkptCheckpointSynchronizeAsync(checkpoint, 4));
	OK(saCkptFinalize(service));
}

/* Tests where the rules of libSaCkpt.so.1 (before openais 0.80) are laxer than later ones, and where they are not. */
static void lax_rules(void)
{
	const char *long_id = "an id that is longer than maxSectionIdSize";
	SaCkptIOVectorElementT vector[] = { { SA_CKPT_DEFAULT_SECTION_ID, "default", 7, 0, 0 },
					    { *ID("a"), patterned(99), 99, 0, 0 } };
	SaCkptCheckpointCreationAttributesT excessive = *ATTRIBUTES(0, 3, 16);

	service = 0;
	excessive.checkpointSize++;
	FAILS(INVALID_PARAM, open_checkpoint(NAME("lax"), &excessive, CREATE));
	OK(open_checkpoint(NAME("lax"), ATTRIBUTES(0, 3, 16), CREATE & ~WRITE));
	FAILS(ACCESS, saCkptCheckpointWrite(checkpoint, vector, 1, NULL));
	CHECK(GENERATION >= 80 || contains("", "", 0));
	OK(open_checkpoint(NAME("lax"), NULL, READ | WRITE));
	OK(create("a", "", 0));
	OK(saCkptSectionCreate(checkpoint, &(SaCkptSectionCreationAttributesT){ ID("past"), now() - MS }, "", 0));
	FAILS(INVALID_PARAM, saCkptSectionOverwrite(checkpoint, ID("a"), vector[1].dataBuffer, 17));
	FAILS(INVALID_PARAM, saCkptSectionDelete(checkpoint, ID("")));
#if GENERATION < 80
	OK(create(long_id, "long", 4));
	OK(saCkptCheckpointWrite(checkpoint, vector, 2, NULL));
	OK(open_checkpoint(NAME("lax"), NULL, READ | WRITE));
	CHECK(contains("", "default", 7) && contains("a", vector[1].dataBuffer, 99) && contains(long_id, "long", 4));
	OK(saCkptSectionOverwrite(checkpoint, ID(""), "new", 3));
	CHECK(contains("", "new", 3));
	EQUAL(count(0, 0), 3);
	EQUAL(count(SA_CKPT_SECTIONS_FOREVER, 0), 3);
#else
	FAILS(INVALID_PARAM, create(long_id, "long", 4));
	FAILS(NOT_EXIST, saCkptCheckpointWrite(checkpoint, vector, 1, NULL));
	FAILS(INVALID_PARAM, saCkptCheckpointWrite(checkpoint, vector + 1, 1, NULL));
	EVENTUALLY(status().numberOfSections == 1);
#endif
	OK(saCkptCheckpointUnlink(service, NAME("lax")));
	OK(saCkptFinalize(service));
}

/*
 * Adds a section to a checkpoint that another version of the library may have created. n is the number of sections
 * before that: 0 for the first client, and 1 for the second, which also unlinks the checkpoint.
 */
STEP(share)
{
	OK(saCkptInitialize(&service, &(SaCkptCallbacksT){ on_open, on_done }, VERSION('B', 1)));
	OK(open_checkpoint(NAME("mixed"), ATTRIBUTES(0, 2, 16), CREATE));
	FAILS(EXIST, open_checkpoint(NAME("mixed"), ATTRIBUTES(0, 3, 16), CREATE));
	OK(saCkptCheckpointOpenAsync(service, 1, NAME("mixed"), ATTRIBUTES(0, 2, 16), CREATE));
	OK(saCkptDispatch(service, SA_DISPATCH_ONE));
	OK(completed.error);
	checkpoint = completed.value;
	SaCkptCheckpointCreationAttributesT reported = status().checkpointCreationAttributes;
	CHECK(reported.creationFlags == SA_CKPT_WR_ALL_REPLICAS && reported.maxSections == 2);
	CHECK(reported.maxSectionSize == 16 && reported.maxSectionIdSize == 32);
	EQUAL(status().numberOfSections, n);
	EQUAL(count(SA_CKPT_SECTIONS_ANY, 0), n);
	OK(create(n ? "b" : "a", "one", 3));
	CHECK(contains("a", "one", 3));
	if (n)
		OK(saCkptCheckpointUnlink(service, NAME("mixed")));
}

/*
 * Opens a collocated checkpoint and writes to it. The test lets the newest library open it first, which creates it.
 * n is 0 while the checkpoint has no active replica, so the write must fail, and 1 after the step "activate".
 */
STEP(collocated)
{
	SaCkptCheckpointCreationAttributesT attributes = *ATTRIBUTES(0, 1, 16);

	attributes.creationFlags = SA_CKPT_WR_ACTIVE_REPLICA_WEAK | SA_CKPT_CHECKPOINT_COLLOCATED;
	OK(open_checkpoint(NAME("collocated"), &attributes, CREATE));
	EQUAL(saCkptSectionOverwrite(checkpoint, ID(""), "x", 1), n ? SA_AIS_OK : SA_AIS_ERR_NOT_EXIST);
}

STEP(activate)
{
	OK(saCkptActiveReplicaSet(checkpoint));
}

STEP(calls)
{
	creation_flags();
	opening();
	sections();
	vectors();
	closing();
	asynchronous();
	lax_rules();
}

STEP(open)
{
	OK(open_checkpoint(NAME("shared"), ATTRIBUTES(SA_TIME_END, 1, 1 << 30), CREATE));
}

STEP(write)
{
	OK(saCkptSectionOverwrite(checkpoint, ID(""), patterned(n), n));
}

STEP(read)
{
	CHECK(contains("", patterned(n), n));
}

STEP(oversized)
{
	FAILS(NO_RESOURCES, saCkptSectionOverwrite(checkpoint, ID(""), calloc(65, 1 << 20), 65 << 20));
}

STEP(disconnected)
{
	FAILS(LIBRARY, create("a", "", 0));
	FAILS(LIBRARY, saCkptDispatch(service, SA_DISPATCH_BLOCKING));
	OK(saCkptFinalize(service));
	FAILS(LIBRARY, saCkptInitialize(&service, NULL, VERSION('B', 1)));
}
