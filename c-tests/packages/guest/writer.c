/*
 * writer FILE ACKNOWLEDGEMENTS - append numbered records to a file that all nodes share, until SIGTERM.
 *
 * The writer takes a POSIX lock, which dlm_controld grants in the order of its CPG messages, and derives the record's
 * number and offset from the file's size. If two nodes ever hold that lock together, one therefore overwrites the
 * other's record. After fsync, the writer acknowledges the record by writing its line to ACKNOWLEDGEMENTS.
 *
 * A record fills a file system block, so each append allocates a block. A node that fails therefore always has
 * allocations in its GFS2 journal, which another node must replay.
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* A record is one line, followed by zeros. */
enum { LINE_SIZE = 64, RECORD_SIZE = 4096 };

static void append(int file, const char *host, char record[RECORD_SIZE])
{
	struct flock lock = { .l_type = F_WRLCK };
	struct stat status;
	struct timespec now;

	if (fcntl(file, F_SETLKW, &lock) != 0 || fstat(file, &status) != 0)
		err(1, "cannot lock the records");
	clock_gettime(CLOCK_REALTIME, &now);
	if (snprintf(record, LINE_SIZE, "%010lld %-31.31s %010lld.%09ld", (long long)status.st_size / RECORD_SIZE + 1, host,
	    (long long)now.tv_sec, now.tv_nsec) != LINE_SIZE - 1)
		errx(1, "a record has the wrong length");
	record[LINE_SIZE - 1] = '\n';
	if (pwrite(file, record, RECORD_SIZE, status.st_size) != RECORD_SIZE || fsync(file) != 0)
		err(1, "cannot write a record");
	lock.l_type = F_UNLCK;
	if (fcntl(file, F_SETLK, &lock) != 0)
		err(1, "cannot unlock the records");
}

int main(int argc, char **argv)
{
	const struct timespec interval = { .tv_sec = 1 };
	char host[32] = "", record[RECORD_SIZE] = "";
	sigset_t stop;

	if (argc != 3)
		errx(2, "usage: writer FILE ACKNOWLEDGEMENTS");
	int file = open(argv[1], O_RDWR | O_CREAT, 0644), acknowledgements = open(argv[2], O_WRONLY);
	if (file < 0 || acknowledgements < 0)
		err(1, "cannot open %s", file < 0 ? argv[1] : argv[2]);
	gethostname(host, sizeof(host) - 1);
	sigemptyset(&stop);
	sigaddset(&stop, SIGTERM);
	sigprocmask(SIG_BLOCK, &stop, NULL);
	do {
		append(file, host, record);
		if (write(acknowledgements, record, LINE_SIZE) != LINE_SIZE)
			err(1, "cannot acknowledge a record");
	} while (sigtimedwait(&stop, NULL, &interval) != SIGTERM);
	return 0;
}
