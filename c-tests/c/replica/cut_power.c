/*
 * cut_power MOUNT_POINT IMAGE - shuts down an ext4 file system without writing its journal or its cached data, so that
 * the image is left as after a power failure. It refuses any file system that is not on a loop device of this image.
 */
#include <err.h>
#include <fcntl.h>
#include <linux/major.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

/* Linux exports these in a header only since 6.5. */
#define SHUTDOWN _IOR('X', 125, uint32_t)
#define WITHOUT_FLUSHING 2

static int is_backed_by(dev_t device, const char *image)
{
	struct stat expected, actual;
	char path[64], backing[4096];

	if (major(device) != LOOP_MAJOR)
		return 0;
	snprintf(path, sizeof(path), "/sys/dev/block/%u:%u/loop/backing_file", major(device), minor(device));
	FILE *file = fopen(path, "r");
	if (!file || fscanf(file, "%4095[^\n]", backing) != 1)
		err(1, "%s", path);
	fclose(file);
	if (stat(image, &expected) || stat(backing, &actual))
		err(1, "%s or %s", image, backing);
	return actual.st_dev == expected.st_dev && actual.st_ino == expected.st_ino;
}

int main(int argc, char **argv)
{
	uint32_t flags = WITHOUT_FLUSHING;
	struct stat mounted;

	if (argc != 3)
		errx(2, "usage: cut_power MOUNT_POINT IMAGE");
	/* The check and the shutdown use one descriptor, so they concern the same file system. */
	int fd = open(argv[1], O_RDONLY | O_DIRECTORY);
	if (fd < 0 || fstat(fd, &mounted))
		err(1, "%s", argv[1]);
	if (!is_backed_by(mounted.st_dev, argv[2]))
		errx(1, "%s is not mounted from %s", argv[1], argv[2]);
	if (ioctl(fd, SHUTDOWN, &flags))
		err(1, "cannot shut down %s", argv[1]);
	return 0;
}
