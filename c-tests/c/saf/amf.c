/*
 * Checks that libSaAmf loads and returns SA_AIS_ERR_NOT_SUPPORTED, as evensong has no AMF. See saf.h for how the steps
 * are run.
 */
#include "saf.h"
#if GENERATION == 5
#include <ais_amf.h>
#else
#include <saAmf.h>
#endif

STEP(life_cycle)
{
	SaAmfHandleT handle;

#if GENERATION == 5
	EQUAL(saAmfInitialize(&handle, NULL, VERSION('A', 1)), SA_ERR_NOT_SUPPORTED);
#else
	FAILS(NOT_SUPPORTED, saAmfInitialize(&handle, NULL, VERSION('B', 1)));
#endif
	FAILS(NOT_SUPPORTED, saAmfInitialize(NULL, NULL, NULL));
}

STEP(calls)
{
	FAILS(NOT_SUPPORTED, saAmfComponentRegister(0, NAME("component"), NULL));
	FAILS(NOT_SUPPORTED, saAmfDispatch(0, SA_DISPATCH_BLOCKING));
	FAILS(NOT_SUPPORTED, saAmfFinalize(0));
}
