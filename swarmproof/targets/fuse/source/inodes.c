/* The files that the kernel or a list of ours refers to, each one once. */
#include "disk.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define TABLE_SLOTS 65536

struct inode root = {.data_lock = PTHREAD_MUTEX_INITIALIZER, .data_fd = -1};
static struct inode *table[TABLE_SLOTS];
static pthread_mutex_t table_lock = PTHREAD_MUTEX_INITIALIZER;

static struct inode **chain(ino_t number)
{
	return &table[(number * 2654435761u >> 8) % TABLE_SLOTS];
}

struct inode *inode_of(fuse_ino_t number)
{
	return number == FUSE_ROOT_ID ? &root : (struct inode *)number;
}

struct inode *find_inode(struct inode *folder, const char *name, struct stat *found)
{
	int fd = openat(folder->fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return NULL;
	if (fstatat(fd, "", found, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW)) {
		int error = errno;
		close(fd);
		errno = error;
		return NULL;
	}
	pthread_mutex_lock(&table_lock);
	struct inode *inode = *chain(found->st_ino);
	while (inode && (inode->number != found->st_ino || inode->device != found->st_dev))
		inode = inode->next;
	if (inode) {
		close(fd);
	} else if ((inode = calloc(1, sizeof *inode))) {
		inode->fd = fd;
		inode->data_fd = -1;
		inode->number = found->st_ino;
		inode->device = found->st_dev;
		pthread_mutex_init(&inode->data_lock, NULL);
		inode->next = *chain(inode->number);
		*chain(inode->number) = inode;
	} else {
		close(fd);
		pthread_mutex_unlock(&table_lock);
		errno = ENOMEM;
		return NULL;
	}
	inode->references++;
	pthread_mutex_unlock(&table_lock);
	return inode;
}

void hold(struct inode *inode)
{
	pthread_mutex_lock(&table_lock);
	inode->references++;
	pthread_mutex_unlock(&table_lock);
}

void release(struct inode *inode, uint64_t references)
{
	pthread_mutex_lock(&table_lock);
	inode->references -= references;
	if (inode == &root || inode->references) {
		pthread_mutex_unlock(&table_lock);
		return;
	}
	struct inode **place = chain(inode->number);
	while (*place != inode)
		place = &(*place)->next;
	*place = inode->next;
	pthread_mutex_unlock(&table_lock);
	close(inode->fd);
	free(inode->pages);
	pthread_mutex_destroy(&inode->data_lock);
	free(inode);
}

int reopen(struct inode *inode, int flags)
{
	char path[64];
	snprintf(path, sizeof path, "/proc/self/fd/%d", inode->fd);
	return open(path, flags | O_CLOEXEC);
}

int attributes(struct inode *inode, struct stat *found)
{
	if (fstatat(inode->fd, "", found, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW))
		return errno;
	if (found->st_nlink >= (nlink_t)inode->buried)
		found->st_nlink -= inode->buried;
	return 0;
}
