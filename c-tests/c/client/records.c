/*
 * Tests how the daemon handles offers and bursts of cpg messages. In an offer, the client keeps the message in its
 * zero-copy area and waits until the daemon has copied it; see ipc/shm/src/offer.rs. The program writes the request
 * records into shared memory itself, so that nothing depends on timing.
 */
#include "../hostile/wire.h"
#include <assert.h>

/*
 * OFFER_STATE is the offset of the offer's state word in the control page. OFFER combines the flags of an offered
 * message: the agreed guarantee (2), LENT, and OFFERED of request.rs (0x200).
 */
enum { OFFER_STATE = 1280, OFFER = 2 | LENT | 0x200, CPG_DELIVER = 0x0281, CPG_CONFCHG = 0x0283, TIMEOUT_MS = 20000 };
/* The values of the state word. */
enum { IDLE, OFFERED, CLAIMED, COMPLETE, WITHDRAWN };

static struct conn peer;
static uint32_t head;

/* The first byte of an event's header is spare, and the next three hold its length in little-endian order. */
static uint32_t length_of(const struct record *event)
{
	const unsigned char *bytes = (const unsigned char *)event;

	return bytes[1] | bytes[2] << 8 | bytes[3] << 16;
}

static struct record *next_event(void)
{
	struct record *event = (struct record *)(peer.memory + peer.welcome.event_at + head);

	while (__atomic_load_n(word(&peer, EVENT_TAIL), __ATOMIC_ACQUIRE) == head)
		usleep(1000);
	head += 16 + (length_of(event) + 15) / 16 * 16;
	return event;
}

/* Checks that the next event delivers `text`, with the pid (77) that main() joined with, and with zeroed padding. */
static void expect_message(const char *text, uint32_t len)
{
	struct record *event = next_event();

	assert(event->kind == CPG_DELIVER && event->flags == 0 && event->b == 77);
	assert(length_of(event) == len && memcmp(event + 1, text, len) == 0);
	for (; len % 16 != 0; len++)
		assert(((char *)(event + 1))[len] == 0);
}

/* Offers `text` with the state word set to `before`. Returns that word after the daemon has read the request. */
static uint32_t offer(uint32_t before, const char *text)
{
	uint32_t len = strlen(text), at = peer.welcome.loan_size - len;

	memcpy(peer.memory + peer.welcome.loan_at + at, text, len);
	*word(&peer, OFFER_STATE) = before;
	put(&peer, (struct record){0, CPG_MCAST, OFFER, at, len}, "", 0);
	publish(&peer, peer.tail);
	assert(wait_consumed(&peer, TIMEOUT_MS));
	return *word(&peer, OFFER_STATE);
}

/* Sends a valid message and then the invalid `record`, and checks that the daemon closes the connection. */
static void expect_closed(struct record record)
{
	assert(open_conn(&peer, CPG));
	*word(&peer, OFFER_STATE) = OFFERED;
	put(&peer, (struct record){1, CPG_MCAST, 2, 0, 0}, "x", 1);
	put(&peer, record, "", 0);
	publish(&peer, peer.tail);
	assert(hung_up(peer.fd, TIMEOUT_MS) && *word(&peer, CLOSED) == 1);
	close_conn(&peer);
}

int main(void)
{
	static const char text[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

	assert(open_conn(&peer, CPG));
	join(&peer, 77, "records");
	assert(next_event()->kind == CPG_CONFCHG);
	assert(offer(OFFERED, "first") == COMPLETE && offer(WITHDRAWN, "withdrawn") == IDLE);
	assert(offer(99, "never offered") == 99 && offer(OFFERED, "second") == COMPLETE);
	expect_message("first", 5);
	expect_message("second", 6);

	/*
	 * The records have non-zero padding, and 5 in `a` and `b`, where a delivery has the node id and the pid.
	 * Neither the padding nor the 5s may reach the delivered events. Every 300th record has the guarantee safe (3)
	 * instead of agreed (2), which splits the records into several bursts.
	 */
	memset(peer.memory + peer.welcome.request_at + peer.tail, 0xff, 64000);
	for (uint32_t i = 0; i < 1000; i++)
		put(&peer, (struct record){i % 41, CPG_MCAST, i % 300 ? 2 : 3, 5, 5}, text + i % 7, i % 41);
	publish(&peer, peer.tail);
	for (uint32_t i = 0; i < 1000; i++)
		expect_message(text + i % 7, i % 41);
	close_conn(&peer);

	/*
	 * The invalid records are two offers that extend beyond the zero-copy area, an offer above the size limit, a
	 * message that lacks its body, and a message with an unknown guarantee.
	 */
	expect_closed((struct record){0, CPG_MCAST, OFFER, peer.welcome.loan_size - 4, 5});
	expect_closed((struct record){0, CPG_MCAST, OFFER, UINT32_MAX, 2});
	expect_closed((struct record){0, CPG_MCAST, OFFER, 0, peer.welcome.max_atomic + 1});
	expect_closed((struct record){1, CPG_MCAST, 2, 0, 0});
	expect_closed((struct record){0, CPG_MCAST, 4, 0, 0});
	puts("done");
	return 0;
}
