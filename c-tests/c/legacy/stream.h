/*
 * The main loop of cpg_stream.c and evs_stream.c. Each program joins a group and prints one line for each event, in a
 * format that does not depend on the generation (the library release, see generation.h). The tests can thus compare
 * what members of different generations received. The loop reads these commands from standard input:
 *
 *   say TEXT       send one message
 *   count NAME N   send N messages: NAME 1, NAME 2, ...
 *   end            finalize the handle and exit; an unknown command or the end of the input does the same
 *
 * The including file defines dispatch(), send_text() and finish(), and passes its descriptor to main_loop().
 */
#ifndef STREAM_H
#define STREAM_H

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Dispatches all pending events. */
static void dispatch(void);
/* Sends a message. Returns 0 if it must be retried. */
static int send_text(const char *text);
static void finish(void);

static void stop(const char *what, const char *why)
{
	printf("%s: %s\n", what, why);
	exit(1);
}

static void say(const char *text)
{
	while (!send_text(text)) {
		dispatch();
		usleep(100);
	}
}

static void run_command(char *line)
{
	char name[64], text[96];
	int count;

	line[strcspn(line, "\n")] = 0;
	if (!strncmp(line, "say ", 4)) {
		say(line + 4);
	} else if (sscanf(line, "count %63s %d", name, &count) == 2) {
		for (int i = 1; i <= count; i++) {
			snprintf(text, sizeof(text), "%s %d", name, i);
			say(text);
		}
	} else {
		finish();
		exit(0);
	}
}

static void main_loop(int fd)
{
	struct pollfd entries[2] = {{fd, POLLIN, 0}, {0, POLLIN, 0}};
	char line[128];

	/* Without buffering, no command can wait in a stdio buffer where poll does not see it. */
	setvbuf(stdin, NULL, _IONBF, 0);
	for (;;) {
		poll(entries, 2, -1);
		if (entries[0].revents)
			dispatch();
		if (entries[1].revents) {
			if (!fgets(line, sizeof(line), stdin))
				strcpy(line, "end");
			run_command(line);
		}
	}
}

#endif
