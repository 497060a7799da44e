/* The kernel's requests on open files. `file->fh` is our file descriptor. */
#include "disk.h"

#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define LOOK_AGAIN_US 2000
#define MAX_EXTENTS 16 /* told at a time */
#define PF_SIGNALED 0x400 /* <linux/sched.h>: killed by a signal */
#define FALLOCATE_MODES (FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)

/* Reads are needed for what is overwritten; the offset of an append comes from the kernel. */
static int own_flags(int flags)
{
	int access = (flags & O_ACCMODE) == O_RDONLY ? O_RDONLY : O_RDWR;
	return access | (flags & O_NOATIME);
}

static void open_file(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file)
{
	int fd = reopen(inode_of(number), own_flags(file->flags));
	if (fd < 0) {
		fuse_reply_err(request, errno);
		return;
	}
	file->fh = fd;
	file->keep_cache = 1; /* nobody else writes here */
	fuse_reply_open(request, file);
}

static void create(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *file)
{
	struct inode *folder = inode_of(parent);
	lock_names();
	int fd = openat(folder->fd, name, O_CREAT | O_EXCL | O_RDWR | O_CLOEXEC, mode), error = fd < 0 ? errno : 0;
	if (fd >= 0) {
		own(request, folder, name);
		remember_made(folder, name);
	}
	unlock_names();
	struct fuse_entry_param entry;
	if (!error)
		error = entry_for(folder, name, &entry);
	if (error) {
		if (fd >= 0)
			close(fd);
		fuse_reply_err(request, error);
		return;
	}
	file->fh = fd;
	file->keep_cache = 1;
	fuse_reply_create(request, &entry, file);
}

/* Its files are closed for it; in a power cut nobody would have done so. */
static bool was_killed(pid_t thread)
{
	char path[64], line[512] = "";
	unsigned flags = 0;
	snprintf(path, sizeof path, "/proc/%d/stat", thread);
	FILE *status = fopen(path, "r");
	const char *name_end = status && fgets(line, sizeof line, status) ? strrchr(line, ')') : NULL;
	if (status)
		fclose(status);
	if (!name_end || sscanf(name_end, ") %*c %*d %*d %*d %*d %*d %u", &flags) != 1)
		return false;
	return flags & PF_SIGNALED;
}

/* At each close, before it returns. */
static void flush(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file)
{
	struct inode *inode = inode_of(number);
	(void)file;
	/* ext4 starts to write out a file that was truncated to nothing and rewritten (auto_da_alloc); it does not wait. */
	if (inode->rewritten && !strict_names && !was_killed(fuse_req_ctx(request)->pid)) {
		inode->rewritten = false;
		start_writeback(inode);
	}
	fuse_reply_err(request, 0);
}

static void close_file(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file)
{
	(void)number;
	close(file->fh);
	fuse_reply_err(request, 0);
}

static void read_file(fuse_req_t request, fuse_ino_t number, size_t size, off_t from, struct fuse_file_info *file)
{
	(void)number;
	if (failing) {
		count_hit(&refused, file->fh);
		fuse_reply_err(request, EIO);
		return;
	}
	struct fuse_bufvec data = FUSE_BUFVEC_INIT(size);
	data.buf[0].flags = FUSE_BUF_IS_FD | FUSE_BUF_FD_SEEK;
	data.buf[0].fd = file->fh;
	data.buf[0].pos = from;
	fuse_reply_data(request, &data, FUSE_BUF_SPLICE_MOVE);
}

/* A sync goes on whatever signals come, only who is killed waits no longer. FUSE tells of all of them alike. */
static bool is_being_killed(fuse_req_t request)
{
	char path[64], line[512];
	unsigned long pending;
	bool killed = false;
	snprintf(path, sizeof path, "/proc/%d/status", fuse_req_ctx(request)->pid);
	FILE *status = fopen(path, "r");
	if (!status)
		return true;
	while (fgets(line, sizeof line, status))
		if (sscanf(line, "SigPnd: %lx", &pending) == 1 || sscanf(line, "ShdPnd: %lx", &pending) == 1)
			killed |= pending >> (SIGKILL - 1) & 1;
	fclose(status);
	return killed;
}

/* Waits as a slow disk does; whoever is killed meanwhile waits no longer, and nothing was synced. */
static bool wait_for_disk(fuse_req_t request, int fd)
{
	if (slow_ms == 0)
		return true;
	int64_t until_ns = now_ns() + slow_ms * (NANOSECONDS / 1000);
	count_hit(&slowed, fd);
	while (now_ns() < until_ns && slow_ms > 0) {
		if (fuse_req_interrupted(request) && is_being_killed(request))
			return false;
		usleep(LOOK_AGAIN_US);
	}
	return true;
}

/* Syncs `size` bytes at `from`, or the whole file if `size` is 0. */
static int sync_file(fuse_req_t request, struct inode *inode, int fd, bool data_only, off_t from, size_t size)
{
	if (!wait_for_disk(request, fd))
		return EINTR;
	if (failing) {
		count_hit(&refused, fd);
		return EIO;
	}
	syncs++;
	if (size) /* first: what is written while the disk works is not part of this sync */
		range_is_durable(inode, from, from + size);
	else
		data_is_durable(inode);
	if (!strict_names) { /* they are in the same journal */
		commit_writeback(now_ns());
		names_are_durable(NULL);
	}
	return (data_only ? fdatasync(fd) : fsync(fd)) ? errno : 0;
}

/* The kernel ends a buffered O_DSYNC write with a sync request that has no range. That is no fsync of the program. */
static void expect_kernel_sync(fuse_req_t request, struct inode *inode)
{
	int thread = fuse_req_ctx(request)->pid;
	inode->sync_writers[thread % SYNC_WRITERS] = thread;
}

static bool is_kernel_sync(fuse_req_t request, struct inode *inode)
{
	int thread = fuse_req_ctx(request)->pid; /* 0 outside our PID namespace */
	return thread && atomic_compare_exchange_strong(&inode->sync_writers[thread % SYNC_WRITERS], &thread, 0);
}

static void sync_request(fuse_req_t request, fuse_ino_t number, int data_only, struct fuse_file_info *file)
{
	struct inode *inode = inode_of(number);
	fuse_reply_err(request, is_kernel_sync(request, inode) ? 0 : sync_file(request, inode, file->fh, data_only, 0, 0));
}

/* Some stores reserve room by a size alone, without blocks: ZooKeeper for its log. Where nobody can tell, there are. */
static bool has_blocks(int fd, off_t from, off_t to)
{
	struct {
		struct fiemap map;
		struct fiemap_extent extents[MAX_EXTENTS];
	} found;
	while (from < to) {
		memset(&found, 0, sizeof found);
		found.map.fm_start = from;
		found.map.fm_length = to - from;
		found.map.fm_extent_count = MAX_EXTENTS;
		if (ioctl(fd, FS_IOC_FIEMAP, &found))
			return true;
		if (found.map.fm_mapped_extents == 0)
			return false;
		for (unsigned k = 0; k < found.map.fm_mapped_extents; k++) {
			if ((off_t)found.extents[k].fe_logical > from)
				return false;
			from = found.extents[k].fe_logical + found.extents[k].fe_length;
		}
	}
	return true;
}

/* A full disk has no block to add to a file; those that the file has can still be written. */
static bool has_room(int fd, off_t from, off_t to)
{
	struct stat now;
	if (!full || (fstat(fd, &now) == 0 && to <= now.st_size && has_blocks(fd, from, to)))
		return true;
	count_hit(&refused, fd);
	return false;
}

static void write_file(fuse_req_t request, fuse_ino_t number, const char *bytes, size_t size, off_t from,
		       struct fuse_file_info *file)
{
	struct inode *inode = inode_of(number);
	int fd = file->fh;
	writes++;
	if (failing) {
		count_hit(&refused, fd);
		fuse_reply_err(request, EIO);
		return;
	}
	if (!has_room(fd, from, from + size)) {
		fuse_reply_err(request, ENOSPC);
		return;
	}
	lock_data(inode);
	remember_data(inode, fd, from, from + size);
	ssize_t written = pwrite(fd, bytes, size, from);
	int error = written < 0 ? errno : 0;
	unlock_data(inode);
	make_room_for_data();
	if (!error && file->flags & O_DSYNC) { /* O_SYNC has this bit, too; also set for one write with RWF_DSYNC */
		error = sync_file(request, inode, fd, (file->flags & O_SYNC) != O_SYNC, from, written);
		if (!error && !(file->flags & O_DIRECT)) /* none follows an asynchronous direct write */
			expect_kernel_sync(request, inode);
	}
	if (error)
		fuse_reply_err(request, error);
	else
		fuse_reply_write(request, written);
}

static void allocate(fuse_req_t request, fuse_ino_t number, int mode, off_t from, off_t length,
		     struct fuse_file_info *file)
{
	struct inode *inode = inode_of(number);
	int fd = file->fh, error = 0;
	bool overwrites = mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE);
	if (mode & ~FALLOCATE_MODES)
		error = EOPNOTSUPP;
	else if (!overwrites && !has_room(fd, from, from + length))
		error = ENOSPC;
	if (!error) {
		lock_data(inode);
		remember_data(inode, fd, from, overwrites ? from + length : from);
		error = fallocate(fd, mode, from, length) ? errno : 0;
		unlock_data(inode);
		make_room_for_data();
	}
	fuse_reply_err(request, error);
}

static void seek(fuse_req_t request, fuse_ino_t number, off_t from, int whence, struct fuse_file_info *file)
{
	(void)number;
	off_t found = lseek(file->fh, from, whence); /* SEEK_DATA and SEEK_HOLE; nothing uses the position */
	if (found < 0)
		fuse_reply_err(request, errno);
	else
		fuse_reply_lseek(request, found);
}

int set_size(struct inode *inode, off_t size, struct fuse_file_info *file)
{
	int fd = file ? (int)file->fh : reopen(inode, O_RDWR);
	if (fd < 0)
		return errno;
	int error = has_room(fd, size, size) ? 0 : ENOSPC;
	if (!error) {
		lock_data(inode);
		remember_truncation(inode, fd, size);
		if (size == 0)
			inode->rewritten = true;
		error = ftruncate(fd, size) ? errno : 0;
		unlock_data(inode);
		make_room_for_data();
	}
	if (!file)
		close(fd);
	return error;
}

void add_file_requests(struct fuse_lowlevel_ops *requests)
{
	requests->open = open_file;
	requests->create = create;
	requests->flush = flush;
	requests->release = close_file;
	requests->read = read_file;
	requests->write = write_file;
	requests->fsync = sync_request;
	requests->fallocate = allocate;
	requests->lseek = seek;
}
