/* Undoing creations, deletions and renames. What was deleted waits in the graveyard until its deletion is durable. */
#include "disk.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LOOK_BACK 256 /* changes; how far the creation of a short-lived file is searched for */

enum kind { MADE, REMOVED, MOVED };

struct change {
	struct change *older;
	enum kind kind;
	int64_t at_ns;
	struct inode *folder, *to, *victim; /* `victim`: what the change took the name from */
	char *name, *new_name;
	char grave[24]; /* its name in the graveyard; empty when nothing was there */
};

static struct change *newest;
static long changes, graves;
static int graveyard = -1;
static pthread_mutex_t names_lock = PTHREAD_MUTEX_INITIALIZER;

void lock_names(void)
{
	pthread_rwlock_rdlock(&gate);
	pthread_mutex_lock(&names_lock);
}

void unlock_names(void)
{
	pthread_mutex_unlock(&names_lock);
	pthread_rwlock_unlock(&gate);
}

static bool is_dots(const char *name)
{
	return strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
}

static bool is_empty(struct inode *folder)
{
	int fd = reopen(folder, O_RDONLY | O_DIRECTORY);
	DIR *entries = fd < 0 ? NULL : fdopendir(fd);
	if (!entries)
		return false;
	struct dirent *entry = readdir(entries);
	while (entry && is_dots(entry->d_name))
		entry = readdir(entries);
	closedir(entries);
	return entry == NULL;
}

static void remove_all(int folder, const char *name)
{
	if (unlinkat(folder, name, 0) == 0 || (errno != EISDIR && errno != EPERM))
		return;
	int fd = openat(folder, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	DIR *entries = fd < 0 ? NULL : fdopendir(fd);
	for (struct dirent *entry; entries && (entry = readdir(entries));)
		if (!is_dots(entry->d_name))
			remove_all(fd, entry->d_name);
	if (entries)
		closedir(entries);
	if (unlinkat(folder, name, AT_REMOVEDIR))
		complain("cannot remove an obsolete file");
}

int open_graveyard(void)
{
	struct stat old;
	if (!fstatat(root.fd, GRAVEYARD, &old, AT_SYMLINK_NOFOLLOW))
		remove_all(root.fd, GRAVEYARD); /* of a run that was killed */
	if (mkdirat(root.fd, GRAVEYARD, 0700))
		return -1;
	return graveyard = openat(root.fd, GRAVEYARD, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

void close_graveyard(void)
{
	remove_all(root.fd, GRAVEYARD);
}

static void next_grave(char *grave)
{
	sprintf(grave, "%ld", ++graves);
}

/* Nobody can come back to a file without a name: how to undo its data is of no use. */
static void check_for_names(struct inode *inode)
{
	struct stat now;
	if (fstatat(inode->fd, "", &now, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW) || now.st_nlink > 0)
		return;
	inode->nameless = true;
	data_is_durable(inode);
}

static void discard(struct change *change)
{
	if (*change->grave) {
		if (unlinkat(graveyard, change->grave, 0) && errno != ENOENT)
			unlinkat(graveyard, change->grave, AT_REMOVEDIR);
		change->victim->buried--;
		check_for_names(change->victim);
	}
	if (change->victim)
		release(change->victim, 1);
	release(change->folder, 1);
	if (change->to)
		release(change->to, 1);
	free(change->name);
	free(change->new_name);
	free(change);
	changes--;
	unsynced--;
}

static void discard_all(struct change *change)
{
	for (struct change *older; change; change = older) {
		older = change->older;
		discard(change);
	}
}

static void all_are_durable(void)
{
	discard_all(newest);
	newest = NULL;
}

static bool is_among(struct inode **folders, size_t count, struct inode *folder)
{
	while (count > 0)
		if (folders[--count] == folder)
			return true;
	return false;
}

/* What changed in one folder, and what that rests on: before it, what changed in each folder that one of these changes
 * moved something from or to, or removed. */
static void folder_is_durable(struct inode *folder)
{
	struct inode **folders = malloc((size_t)(3 * changes + 1) * sizeof *folders);
	if (!folders) {
		all_are_durable();
		return;
	}
	size_t count = 0;
	struct change *picked = NULL;
	folders[count++] = folder;
	for (struct change **place = &newest, *change; (change = *place);) {
		if (!is_among(folders, count, change->folder) && !(change->to && is_among(folders, count, change->to))) {
			place = &change->older;
			continue;
		}
		struct inode *also[] = {change->folder, change->to, change->victim};
		for (int k = 0; k < 3; k++)
			if (also[k] && !is_among(folders, count, also[k]))
				folders[count++] = also[k];
		*place = change->older;
		change->older = picked;
		picked = change;
	}
	free(folders);
	discard_all(picked);
}

void names_are_durable(struct inode *folder)
{
	lock_names();
	if (folder)
		folder_is_durable(folder);
	else
		all_are_durable();
	unlock_names();
}

void old_names_are_durable(int64_t before_ns)
{
	lock_names();
	struct change **place = &newest;
	while (*place && (*place)->at_ns >= before_ns)
		place = &(*place)->older;
	if (*place && !strict_names)
		place = &newest; /* a journal commits them together */
	discard_all(*place);
	*place = NULL;
	unlock_names();
}

/* Without memory the change is durable at once, and everything before it. */
static struct change *remember(enum kind kind, struct inode *folder, const char *name)
{
	struct change *change = changes < MAX_KEPT_NAMES ? calloc(1, sizeof *change) : NULL;
	if (!change || !(change->name = strdup(name))) {
		free(change);
		all_are_durable();
		return NULL;
	}
	change->kind = kind;
	change->at_ns = now_ns();
	change->folder = folder;
	hold(folder);
	change->older = newest;
	newest = change;
	changes++;
	unsynced++;
	return change;
}

void remember_made(struct inode *folder, const char *name)
{
	remember(MADE, folder, name);
}

/* Whether the last change of this name made this file; that is forgotten then: short-lived files are many. */
static bool forget_made(struct inode *folder, const char *name)
{
	int looked_at = 0;
	for (struct change **place = &newest, *change; (change = *place) && looked_at < LOOK_BACK; looked_at++) {
		if (change->to == folder && strcmp(change->new_name, name) == 0)
			return false;
		if (change->folder == folder && strcmp(change->name, name) == 0) {
			if (change->kind != MADE)
				return false;
			*place = change->older;
			discard(change);
			return true;
		}
		place = &change->older;
	}
	return false;
}

static int remove_now(struct inode *folder, const char *name, struct inode *victim, bool is_folder)
{
	if (unlinkat(folder->fd, name, is_folder ? AT_REMOVEDIR : 0))
		return errno;
	check_for_names(victim);
	return 0;
}

static int remove_locked(struct inode *folder, const char *name, struct inode *victim, bool is_folder)
{
	if (is_folder && !is_empty(victim))
		return ENOTEMPTY;
	if (!is_folder && forget_made(folder, name)) /* a folder may be needed for what was moved out of it */
		return remove_now(folder, name, victim, false);
	struct change *change = remember(REMOVED, folder, name);
	if (!change)
		return remove_now(folder, name, victim, is_folder);
	next_grave(change->grave);
	if (renameat(folder->fd, name, graveyard, change->grave)) {
		*change->grave = 0;
		all_are_durable(); /* it cannot be kept */
		return remove_now(folder, name, victim, is_folder);
	}
	victim->buried++;
	hold(victim);
	change->victim = victim;
	return 0;
}

int remove_name(struct inode *folder, const char *name, bool is_folder)
{
	struct stat found;
	lock_names();
	struct inode *victim = find_inode(folder, name, &found);
	int error = victim ? remove_locked(folder, name, victim, is_folder) : errno;
	unlock_names();
	if (victim)
		release(victim, 1);
	return error;
}

/* A file gets a second name there, so that the rename that follows replaces it in one step. */
static bool bury_replaced(struct inode *folder, const char *name, bool is_folder, const char *grave)
{
	if (is_folder)
		return renameat(folder->fd, name, graveyard, grave) == 0;
	return linkat(folder->fd, name, graveyard, grave, 0) == 0;
}

static int move_locked(struct inode *folder, const char *name, struct inode *to, const char *new_name, unsigned flags,
		       struct inode *victim, bool is_folder)
{
	if (victim && is_folder && !is_empty(victim))
		return ENOTEMPTY;
	struct change *change = remember(MOVED, folder, name);
	if (change && (change->new_name = strdup(new_name))) {
		change->to = to;
		hold(to);
	} else if (change) {
		all_are_durable();
		change = NULL;
	}
	if (change && victim) {
		next_grave(change->grave);
		if (!bury_replaced(to, new_name, is_folder, change->grave)) {
			*change->grave = 0;
			all_are_durable();
			change = NULL;
		} else {
			victim->buried++;
			hold(victim);
			change->victim = victim;
		}
	}
	if (renameat2(folder->fd, name, to->fd, new_name, flags)) {
		int error = errno;
		if (change) {
			if (victim && is_folder && renameat(graveyard, change->grave, to->fd, new_name))
				complain("cannot restore a directory");
			newest = change->older;
			discard(change);
		}
		return error;
	}
	if (!change && victim)
		check_for_names(victim);
	return 0;
}

int move_name(struct inode *folder, const char *name, struct inode *to, const char *new_name, unsigned flags)
{
	struct stat found;
	lock_names();
	struct inode *victim = flags & RENAME_NOREPLACE ? NULL : find_inode(to, new_name, &found);
	bool is_folder = victim && S_ISDIR(found.st_mode);
	int error = move_locked(folder, name, to, new_name, flags, victim, is_folder);
	if (!error && victim && !strict_names) {
		/* ext4 writes a file out that replaces another one (auto_da_alloc); xfs and btrfs do so, too. */
		struct inode *moved = find_inode(to, new_name, &found);
		if (moved) {
			data_is_durable(moved);
			release(moved, 1);
		}
	}
	unlock_names();
	if (victim)
		release(victim, 1);
	return error;
}

static bool put_back(struct change *change)
{
	char grave[sizeof change->grave];
	int folder = change->folder->fd;
	switch (change->kind) {
	case MADE:
		next_grave(grave);
		return renameat(folder, change->name, graveyard, grave) == 0;
	case REMOVED:
		return renameat(graveyard, change->grave, folder, change->name) == 0;
	case MOVED:
		return renameat(change->to->fd, change->new_name, folder, change->name) == 0 &&
		       (!*change->grave || renameat(graveyard, change->grave, change->to->fd, change->new_name) == 0);
	}
	return false;
}

void undo_names(struct lost *lost)
{
	for (struct change *change = newest; change; change = change->older) {
		if (!put_back(change)) {
			complain(change->name);
			lost->failed = true;
		}
		lost->names++;
		if (change->at_ns < lost->oldest_ns)
			lost->oldest_ns = change->at_ns;
	}
	close_graveyard(); /* what is without a name now has no data to restore */
}
