/*
 * Child processes for tests with several clients. A child executes its parent's commands, one at a time. Its output is
 * stored in memory until the parent prints it, so the lines of different processes never interleave.
 */
#ifndef FAMILY_H
#define FAMILY_H

#include "observe.h"

#define CHILDREN 8

struct child {
	pid_t pid;
	int commands;
	int answers;
};

static struct child children[CHILDREN];

/* Executes one command in a child. Each test program defines this function. */
static void run_command(const char *command);

/* Reports to the parent that a command is complete. A child's stderr is the pipe to its parent. */
static void acknowledge(void)
{
	fflush(stdout);
	if (write(STDERR_FILENO, ".", 1) != 1)
		_exit(3);
}

/* Starts child `index`, with its stdout redirected to a memfd. */
UNUSED static void start_child(int index)
{
	int down[2], up[2];
	char line[128];
	FILE *input;
	size_t i;

	if (pipe2(down, O_CLOEXEC) || pipe2(up, O_CLOEXEC))
		exit(2);
	fflush(stdout);
	children[index].pid = fork();
	if (children[index].pid == 0) {
		pid_table->pids[index] = getpid();
		for (i = 0; i < CHILDREN; i++) {
			if (children[i].commands > 0 && (int)i != index) {
				close(children[i].commands);
				close(children[i].answers);
			}
		}
		close(down[1]);
		close(up[0]);
		dup2(up[1], STDERR_FILENO);
		close(up[1]);
		input = fdopen(down[0], "r");
		if (dup2(memfd_create("transcript", 0), STDOUT_FILENO) < 0)
			_exit(2);
		setvbuf(stdout, NULL, _IOFBF, 1 << 16);
		acknowledge();
		while (fgets(line, sizeof(line), input)) {
			line[strcspn(line, "\n")] = 0;
			run_command(line);
			acknowledge();
		}
		_exit(0);
	}
	close(down[0]);
	close(up[1]);
	children[index].commands = down[1];
	children[index].answers = up[0];
	pid_table->pids[index] = children[index].pid;
	if (read(up[0], line, 1) != 1)
		printf("p%d: DOES NOT START\n", index);
}

/* Sends a command, and waits until the child has executed it or has exited. */
UNUSED static void send_command(int index, const char *command)
{
	char line[128];
	int len = snprintf(line, sizeof(line), "%s\n", command);

	if (write(children[index].commands, line, (size_t)len) != len || read(children[index].answers, line, 1) != 1)
		printf("p%d: NO ANSWER to %s\n", index, command);
}

/*
 * Prints a child's output so far, given the descriptor from open_output(). This also works after the child has exited.
 */
UNUSED static void transcript(int index, int stdout_of_child)
{
	char text[4096];
	ssize_t count;

	printf("p%d:\n", index);
	fflush(stdout);
	lseek(stdout_of_child, 0, SEEK_SET);
	while ((count = read(stdout_of_child, text, sizeof(text))) > 0)
		fwrite(text, 1, (size_t)count, stdout);
}

/* Opens the file that holds a child's output. The child must still be running. */
UNUSED static int open_output(int index)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/fd/1", children[index].pid);
	return open(path, O_RDONLY | O_CLOEXEC);
}

/* Sends a child `signal_number` unless that is 0, closes its command pipe, and prints how the child exited. */
UNUSED static void stop_child(int index, int signal_number)
{
	int status = 0;

	if (signal_number)
		kill(children[index].pid, signal_number);
	close(children[index].commands);
	waitpid(children[index].pid, &status, 0);
	close(children[index].answers);
	children[index].commands = 0;
	if (WIFSIGNALED(status))
		printf("p%d ended by signal %d\n", index, WTERMSIG(status));
	else
		printf("p%d ended with %d\n", index, WEXITSTATUS(status));
}

#endif
