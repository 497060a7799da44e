/* The kernel's requests on names, directories and attributes. */
#include "disk.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define CACHED_S 3600.0 /* nobody else changes anything here */

int entry_for(struct inode *folder, const char *name, struct fuse_entry_param *entry)
{
	memset(entry, 0, sizeof *entry);
	entry->attr_timeout = entry->entry_timeout = CACHED_S;
	if (folder == &root && strcmp(name, GRAVEYARD) == 0)
		return ENOENT;
	struct inode *inode = find_inode(folder, name, &entry->attr);
	if (!inode)
		return errno;
	entry->ino = (fuse_ino_t)inode;
	return attributes(inode, &entry->attr);
}

void reply_entry(fuse_req_t request, struct inode *folder, const char *name)
{
	struct fuse_entry_param entry;
	int error = entry_for(folder, name, &entry);
	if (error)
		fuse_reply_err(request, error);
	else
		fuse_reply_entry(request, &entry);
}

static void lookup(fuse_req_t request, fuse_ino_t parent, const char *name)
{
	struct fuse_entry_param entry;
	int error = entry_for(inode_of(parent), name, &entry);
	if (error && error != ENOENT)
		fuse_reply_err(request, error);
	else
		fuse_reply_entry(request, &entry); /* with inode 0: the kernel keeps in mind that there is nothing */
}

static void forget(fuse_req_t request, fuse_ino_t number, uint64_t lookups)
{
	release(inode_of(number), lookups);
	fuse_reply_none(request);
}

static void get_attributes(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file)
{
	(void)file;
	struct stat found;
	int error = attributes(inode_of(number), &found);
	if (error)
		fuse_reply_err(request, error);
	else
		fuse_reply_attr(request, &found, CACHED_S);
}

static int set_times(struct inode *inode, const struct stat *wanted, int which)
{
	struct timespec times[2] = {{0, UTIME_OMIT}, {0, UTIME_OMIT}};
	char path[64];
	snprintf(path, sizeof path, "/proc/self/fd/%d", inode->fd);
	if (which & FUSE_SET_ATTR_ATIME_NOW)
		times[0].tv_nsec = UTIME_NOW;
	else if (which & FUSE_SET_ATTR_ATIME)
		times[0] = wanted->st_atim;
	if (which & FUSE_SET_ATTR_MTIME_NOW)
		times[1].tv_nsec = UTIME_NOW;
	else if (which & FUSE_SET_ATTR_MTIME)
		times[1] = wanted->st_mtim;
	return utimensat(AT_FDCWD, path, times, 0) ? errno : 0;
}

static void set_attributes(fuse_req_t request, fuse_ino_t number, struct stat *wanted, int which,
			   struct fuse_file_info *file)
{
	struct inode *inode = inode_of(number);
	char path[64];
	int error = 0;
	snprintf(path, sizeof path, "/proc/self/fd/%d", inode->fd);
	if (which & FUSE_SET_ATTR_MODE && chmod(path, wanted->st_mode))
		error = errno;
	if (!error && which & (FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID)) {
		uid_t user = which & FUSE_SET_ATTR_UID ? wanted->st_uid : (uid_t)-1;
		gid_t group = which & FUSE_SET_ATTR_GID ? wanted->st_gid : (gid_t)-1;
		error = fchownat(inode->fd, "", user, group, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW) ? errno : 0;
	}
	if (!error && which & FUSE_SET_ATTR_SIZE)
		error = set_size(inode, wanted->st_size, file);
	if (!error && which & (FUSE_SET_ATTR_ATIME | FUSE_SET_ATTR_MTIME))
		error = set_times(inode, wanted, which);
	if (error)
		fuse_reply_err(request, error);
	else
		get_attributes(request, number, file);
}

/* What a program makes is its own, also when we are root and the program is not. */
void own(fuse_req_t request, struct inode *folder, const char *name)
{
	const struct fuse_ctx *program = fuse_req_ctx(request);
	struct stat above;
	if (geteuid() != 0 || (program->uid == 0 && program->gid == 0))
		return;
	bool inherits = fstatat(folder->fd, "", &above, AT_EMPTY_PATH) == 0 && above.st_mode & S_ISGID;
	if (fchownat(folder->fd, name, program->uid, inherits ? (gid_t)-1 : program->gid, AT_SYMLINK_NOFOLLOW))
		complain("cannot change the owner of a file");
}

/* After `lock_names` and the attempt to make something. */
static void made(fuse_req_t request, struct inode *folder, const char *name, int error, bool is_new)
{
	if (!error) {
		if (is_new)
			own(request, folder, name);
		remember_made(folder, name);
	}
	unlock_names();
	if (error)
		fuse_reply_err(request, error);
	else
		reply_entry(request, folder, name);
}

static void make_node(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t mode, dev_t device)
{
	struct inode *folder = inode_of(parent);
	lock_names();
	made(request, folder, name, mknodat(folder->fd, name, mode, device) ? errno : 0, true);
}

static bool refuses_blocks(fuse_req_t request, struct inode *folder)
{
	if (!full)
		return false;
	count_hit(&refused, folder->fd);
	fuse_reply_err(request, ENOSPC);
	return true;
}

static void make_folder(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t mode)
{
	struct inode *folder = inode_of(parent);
	if (refuses_blocks(request, folder))
		return;
	lock_names();
	made(request, folder, name, mkdirat(folder->fd, name, mode) ? errno : 0, true);
}

static void make_link(fuse_req_t request, const char *target, fuse_ino_t parent, const char *name)
{
	struct inode *folder = inode_of(parent);
	lock_names();
	made(request, folder, name, symlinkat(target, folder->fd, name) ? errno : 0, true);
}

static void add_name(fuse_req_t request, fuse_ino_t number, fuse_ino_t parent, const char *name)
{
	struct inode *folder = inode_of(parent);
	char path[64];
	snprintf(path, sizeof path, "/proc/self/fd/%d", inode_of(number)->fd);
	lock_names();
	int error = linkat(AT_FDCWD, path, folder->fd, name, AT_SYMLINK_FOLLOW) ? errno : 0;
	made(request, folder, name, error, false);
}

static void read_link(fuse_req_t request, fuse_ino_t number)
{
	char target[PATH_MAX + 1];
	ssize_t length = readlinkat(inode_of(number)->fd, "", target, PATH_MAX);
	if (length < 0) {
		fuse_reply_err(request, errno);
		return;
	}
	target[length] = 0;
	fuse_reply_readlink(request, target);
}

static void remove_file(fuse_req_t request, fuse_ino_t parent, const char *name)
{
	fuse_reply_err(request, remove_name(inode_of(parent), name, false));
}

static void remove_folder(fuse_req_t request, fuse_ino_t parent, const char *name)
{
	fuse_reply_err(request, remove_name(inode_of(parent), name, true));
}

static void move(fuse_req_t request, fuse_ino_t parent, const char *name, fuse_ino_t to, const char *new_name,
		 unsigned flags)
{
	if (flags & ~RENAME_NOREPLACE)
		fuse_reply_err(request, EINVAL); /* as file systems do that cannot exchange two names */
	else
		fuse_reply_err(request, move_name(inode_of(parent), name, inode_of(to), new_name, flags));
}

static void open_folder(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file)
{
	int fd = reopen(inode_of(number), O_RDONLY | O_DIRECTORY);
	DIR *entries = fd < 0 ? NULL : fdopendir(fd);
	if (!entries) {
		fuse_reply_err(request, errno);
		return;
	}
	file->fh = (uint64_t)entries;
	fuse_reply_open(request, file);
}

static void read_folder(fuse_req_t request, fuse_ino_t number, size_t size, off_t from, struct fuse_file_info *file)
{
	DIR *entries = (DIR *)file->fh;
	char *reply = malloc(size);
	size_t used = 0;
	if (!reply) {
		fuse_reply_err(request, ENOMEM);
		return;
	}
	seekdir(entries, from);
	for (struct dirent *entry; (entry = readdir(entries));) {
		if (number == FUSE_ROOT_ID && strcmp(entry->d_name, GRAVEYARD) == 0)
			continue;
		struct stat found = {.st_ino = entry->d_ino, .st_mode = DTTOIF(entry->d_type)};
		size_t needed = fuse_add_direntry(request, reply + used, size - used, entry->d_name, &found, entry->d_off);
		if (needed > size - used)
			break;
		used += needed;
	}
	fuse_reply_buf(request, reply, used);
	free(reply);
}

static void close_folder(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file)
{
	(void)number;
	closedir((DIR *)file->fh);
	fuse_reply_err(request, 0);
}

static void sync_folder(fuse_req_t request, fuse_ino_t number, int data_only, struct fuse_file_info *file)
{
	(void)data_only;
	if (failing) {
		count_hit(&refused, dirfd((DIR *)file->fh));
		fuse_reply_err(request, EIO);
		return;
	}
	syncs++;
	int error = fsync(dirfd((DIR *)file->fh)) ? errno : 0;
	if (!error) {
		commit_writeback(now_ns());
		names_are_durable(strict_names ? inode_of(number) : NULL);
	}
	fuse_reply_err(request, error);
}

static void usage(fuse_req_t request, fuse_ino_t number)
{
	struct statvfs found;
	(void)number;
	if (fstatvfs(root.fd, &found)) {
		fuse_reply_err(request, errno);
		return;
	}
	if (full)
		found.f_bfree = found.f_bavail = 0;
	fuse_reply_statfs(request, &found);
}

void add_folder_requests(struct fuse_lowlevel_ops *requests)
{
	requests->lookup = lookup;
	requests->forget = forget;
	requests->getattr = get_attributes;
	requests->setattr = set_attributes;
	requests->mknod = make_node;
	requests->mkdir = make_folder;
	requests->symlink = make_link;
	requests->link = add_name;
	requests->readlink = read_link;
	requests->unlink = remove_file;
	requests->rmdir = remove_folder;
	requests->rename = move;
	requests->opendir = open_folder;
	requests->readdir = read_folder;
	requests->releasedir = close_folder;
	requests->fsyncdir = sync_folder;
	requests->statfs = usage;
}
