/* Shared by the files of swarmproof-disk, a file system that can lose its power.
 *
 * It is mounted over a directory, passes everything on to that directory, and keeps how to undo what no sync has made
 * durable yet. inodes.c: the files that the kernel knows; data.c, names.c: what a power cut undoes; files.c, folders.c:
 * the kernel's requests; main.c: mounting, and the orders of the supervisor.
 *
 * Locks are taken in this order: names, data of one inode, the list of unsynced inodes, the table of inodes.
 */
#ifndef SWARMPROOF_DISK_H
#define SWARMPROOF_DISK_H

#define _GNU_SOURCE
#define FUSE_USE_VERSION 34
#include <fuse_lowlevel.h>

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#define PAGE_BYTES 4096
#define MAX_KEPT_PAGES 65536L /* 256 MiB; beyond them the file that waits longest is written out, as kernels do */
#define MAX_KEPT_NAMES 65536L
#define PATHS_HEX_BYTES (2 * 8192 + 1)
#define SYNC_WRITERS 32 /* per file; if two threads share a slot, the write of one syncs the whole file */
#define GRAVEYARD ".swarmproof-disk" /* in the directory itself: names can be moved there and back, and nowhere else */
#define NANOSECONDS 1000000000LL

struct page; /* what a page held when it was last synced */

struct inode {
	struct inode *next; /* in its chain of the table */
	int fd; /* O_PATH: as long as it is open, no other file gets this number */
	ino_t number;
	dev_t device;
	uint64_t references; /* the kernel's and ours */
	atomic_long buried; /* names of it in the graveyard */
	atomic_int sync_writers[SYNC_WRITERS]; /* threads in a write with O_DSYNC, by their id */
	atomic_bool awaits_commit; /* rewritten and closed: the next journal commit makes `closed_size` bytes durable */

	pthread_mutex_t data_lock; /* all below */
	bool nameless; /* its last name is gone for good: no cut brings it back */
	bool rewritten; /* truncated to nothing and not closed since */
	bool unsynced;
	bool truncated; /* since the last sync */
	int data_fd; /* for reading and writing, while it is unsynced */
	off_t synced_size;
	off_t least_size; /* since the last sync */
	off_t closed_size;
	int64_t unsynced_since_ns;
	unsigned serial; /* the how manieth file that became unsynced: torn pages are the same for the same seed */
	struct page **pages; /* a hash table by index */
	size_t page_count, page_slots;
	struct inode *older, *newer; /* in the list of unsynced inodes */
};

struct lost {
	long files, bytes, pages, names;
	int64_t oldest_ns;
	bool failed;
	char paths[PATHS_HEX_BYTES]; /* of the first files, in hex, each with its closing zero byte */
};

/* main.c */
extern bool strict_names;
extern atomic_int slow_ms;
extern atomic_bool full, failing;
extern atomic_long writes, syncs, refused, slowed, unsynced; /* the last: files and names at the moment */
extern pthread_rwlock_t gate; /* who changes anything holds it shared; a power cut takes it, and never gives it back */
int64_t now_ns(void);
void complain(const char *what);
void count_hit(atomic_long *counter, int fd); /* a call on this file was refused or slowed */

/* inodes.c */
extern struct inode root;
struct inode *inode_of(fuse_ino_t number);
struct inode *find_inode(struct inode *folder, const char *name, struct stat *found); /* to be released; or NULL */
void hold(struct inode *inode);
void release(struct inode *inode, uint64_t references);
int reopen(struct inode *inode, int flags);
int attributes(struct inode *inode, struct stat *found);

/* data.c */
void lock_data(struct inode *inode);
void unlock_data(struct inode *inode);
void remember_data(struct inode *inode, int fd, off_t from, off_t to); /* before a change; with the lock */
void remember_truncation(struct inode *inode, int fd, off_t size);
void data_is_durable(struct inode *inode);
void range_is_durable(struct inode *inode, off_t from, off_t to);
void start_writeback(struct inode *inode);
void commit_writeback(int64_t before_ns);
void old_data_is_durable(int64_t before_ns);
void make_room_for_data(void);
void add_path(char paths[PATHS_HEX_BYTES], int fd); /* unless it is there, or there is no room */
void undo_data(struct lost *lost, unsigned seed, bool torn);

/* names.c */
int open_graveyard(void);
void close_graveyard(void);
void lock_names(void);
void unlock_names(void);
void remember_made(struct inode *folder, const char *name); /* with the lock */
int remove_name(struct inode *folder, const char *name, bool is_folder);
int move_name(struct inode *folder, const char *name, struct inode *to, const char *new_name, unsigned flags);
void names_are_durable(struct inode *folder); /* of one folder, or all (NULL) */
void old_names_are_durable(int64_t before_ns);
void undo_names(struct lost *lost);

/* files.c, folders.c */
void add_file_requests(struct fuse_lowlevel_ops *requests);
void add_folder_requests(struct fuse_lowlevel_ops *requests);
void reply_entry(fuse_req_t request, struct inode *folder, const char *name);
int entry_for(struct inode *folder, const char *name, struct fuse_entry_param *entry);
void own(fuse_req_t request, struct inode *folder, const char *name);
int set_size(struct inode *inode, off_t size, struct fuse_file_info *file);

#endif
