/* Tests every function of libSaTmr, the timer service. See saf.h for how the steps are run. */
#include "saf.h"
#include <saTmr.h>

#define AFTER(time, period) (&(SaTmrTimerAttributesT){ SA_TIME_DURATION, time, period })
#define AT(time, period) (&(SaTmrTimerAttributesT){ SA_TIME_ABSOLUTE, time, period })
#define HOUR ((SaTimeT)SA_TIME_ONE_HOUR)

LIFE_CYCLE(Tmr, 'A', 1)

static SaTmrTimerIdT expired;
static SaUint64T expirations;
static _Atomic int calls;

static void on_expiry(SaTmrTimerIdT id, const void *data, SaUint64T count)
{
	CHECK(data == &expired);
	expired = id;
	expirations = count;
	calls++;
}

STEP(calls)
{
	SaTmrTimerAttributesT attributes;
	SaSelectionObjectT selection;
	SaTmrHandleT service;
	SaTmrTimerIdT id;
	SaTimeT time;
	void *data;

	OK(saTmrInitialize(&service, NULL, VERSION('A', 1)));
	FAILS(INIT, saTmrTimerStart(service, AFTER(1, 0), NULL, &id, &time));
	OK(saTmrInitialize(&service, &(SaTmrCallbacksT){ on_expiry }, VERSION('A', 1)));
	OK(saTmrSelectionObjectGet(service, &selection));
	OK(saTmrTimeGet(service, &time));
	CHECK(recent(time));
	OK(saTmrClockTickGet(service, &time));
	CHECK(time > 0 && time <= 10 * MS);
	FAILS(INVALID_PARAM, saTmrTimerStart(service, NULL, NULL, &id, &time));
	FAILS(INVALID_PARAM, saTmrTimerStart(service, AFTER(1, 0), NULL, NULL, &time));
	FAILS(INVALID_PARAM, saTmrTimerStart(service, AFTER(1, -1), NULL, &id, &time));
	FAILS(INVALID_PARAM, saTmrTimerStart(service, &(SaTmrTimerAttributesT){ 3, 1, 0 }, NULL, &id, &time));

	OK(saTmrTimerStart(service, AFTER(SA_TIME_END, 0), &expired, &id, &time));
	CHECK(!readable(selection, 0));
	OK(saTmrTimerAttributesGet(service, id, &attributes));
	CHECK(attributes.type == SA_TIME_DURATION && attributes.initialExpirationTime == SA_TIME_END);
	FAILS(NOT_EXIST, saTmrPeriodicTimerSkip(service, id));
	FAILS(INVALID_PARAM, saTmrTimerReschedule(service, id, AFTER(MS, MS), &time));
	OK(saTmrTimerReschedule(service, id, AFTER(20 * MS, 0), &time));
	OK(saTmrDispatch(service, SA_DISPATCH_ONE));
	CHECK(expired == id && expirations == 1 && now() - time >= 19 * MS && !readable(selection, 0));
	OK(saTmrTimerCancel(service, id, &data));
	FAILS(NOT_EXIST, saTmrTimerCancel(service, id, &data));

	/*
	 * This hourly timer was first due 2.5 hours ago. Its three missed expirations cause a single callback, and it
	 * keeps its phase, so the next one is due in half an hour.
	 */
	OK(saTmrTimerStart(service, AT(now() - 5 * HOUR / 2, HOUR), &expired, &id, &time));
	DISPATCH_UNTIL(Tmr, service, expired == id);
	CHECK(calls == 2 && expirations == 3);
	OK(saTmrTimerRemainingTimeGet(service, id, &time));
	CHECK(time <= HOUR / 2 && time > HOUR / 3);
	OK(saTmrTimerReschedule(service, id, AFTER(0, HOUR), &time));
	OK(saTmrPeriodicTimerSkip(service, id));
	CHECK(!readable(selection, 20 * MS));
	OK(saTmrDispatch(service, SA_DISPATCH_ALL));
	EQUAL(calls, 2);

	/* SA_DISPATCH_ALL returns although the timer is always due. */
	OK(saTmrTimerReschedule(service, id, AFTER(0, 1), &time));
	OK(saTmrDispatch(service, SA_DISPATCH_ALL));
	OK(saTmrTimerCancel(service, id, &data));
	CHECK(calls == 3 && data == &expired && !readable(selection, 0));

	pthread_t thread = spawn(dispatcher, &service);
	OK(saTmrTimerStart(service, AT(now() + 5 * MS, 0), &expired, &id, &time));
	EVENTUALLY(calls == 4);
	OK(saTmrFinalize(service));
	OK(join(thread));
}
