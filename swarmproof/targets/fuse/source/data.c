/* Undoing what was written: pages as they were when they were last synced, and the size that the file had. */
#include "disk.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FIRST_SLOTS 16

struct page {
	struct page *next;
	off_t index;
	bool cut_off; /* by a truncation: its blocks are free or another file's only when that is durable */
	char bytes[PAGE_BYTES];
};

static struct inode *oldest, *newest;
static unsigned serials;
static atomic_long kept_pages;
static pthread_mutex_t list_lock = PTHREAD_MUTEX_INITIALIZER;

void lock_data(struct inode *inode)
{
	pthread_rwlock_rdlock(&gate);
	pthread_mutex_lock(&inode->data_lock);
}

void unlock_data(struct inode *inode)
{
	pthread_mutex_unlock(&inode->data_lock);
	pthread_rwlock_unlock(&gate);
}

static struct page **place_of(struct inode *inode, off_t index)
{
	struct page **place = &inode->pages[(size_t)index & (inode->page_slots - 1)];
	while (*place && (*place)->index != index)
		place = &(*place)->next;
	return place;
}

static bool grow(struct inode *inode)
{
	size_t slots = inode->page_slots ? inode->page_slots * 4 : FIRST_SLOTS;
	struct page **pages = calloc(slots, sizeof *pages);
	if (!pages)
		return false;
	for (size_t slot = 0; slot < inode->page_slots; slot++) {
		for (struct page *page = inode->pages[slot], *next; page; page = next) {
			next = page->next;
			page->next = pages[(size_t)page->index & (slots - 1)];
			pages[(size_t)page->index & (slots - 1)] = page;
		}
	}
	free(inode->pages);
	inode->pages = pages;
	inode->page_slots = slots;
	return true;
}

/* With the lock. */
static void forget(struct inode *inode)
{
	if (!inode->unsynced)
		return;
	for (size_t slot = 0; slot < inode->page_slots && inode->page_count; slot++) {
		for (struct page *page = inode->pages[slot], *next; page; page = next) {
			next = page->next;
			free(page);
			inode->page_count--;
			kept_pages--;
		}
		inode->pages[slot] = NULL;
	}
	if (inode->page_slots > FIRST_SLOTS) { /* one big burst does not cost every later sync a walk */
		free(inode->pages);
		inode->pages = NULL;
		inode->page_slots = 0;
	}
	close(inode->data_fd);
	inode->data_fd = -1;
	inode->unsynced = inode->truncated = false;
	inode->awaits_commit = false;
	unsynced--;
	pthread_mutex_lock(&list_lock);
	*(inode->older ? &inode->older->newer : &oldest) = inode->newer;
	*(inode->newer ? &inode->newer->older : &newest) = inode->older;
	inode->older = inode->newer = NULL;
	pthread_mutex_unlock(&list_lock);
	release(inode, 1); /* not the last one: our caller has one */
}

/* With the lock. False when there is nothing to remember, or no means to do so: then what follows is durable at once. */
static bool begin(struct inode *inode, int fd)
{
	if (inode->nameless)
		return false;
	if (inode->unsynced)
		return true;
	struct stat now;
	if (fstat(fd, &now) || (inode->data_fd = dup(fd)) < 0)
		return false;
	inode->synced_size = inode->least_size = now.st_size;
	inode->unsynced_since_ns = now_ns();
	inode->unsynced = true;
	unsynced++;
	hold(inode);
	pthread_mutex_lock(&list_lock);
	inode->serial = ++serials;
	inode->older = newest;
	*(newest ? &newest->newer : &oldest) = inode;
	newest = inode;
	pthread_mutex_unlock(&list_lock);
	return true;
}

static void keep_pages(struct inode *inode, int fd, off_t from, off_t to, bool cut_off)
{
	if (to > inode->synced_size)
		to = inode->synced_size;
	if (from >= to)
		return;
	if ((to - from) / PAGE_BYTES > MAX_KEPT_PAGES) {
		forget(inode);
		return;
	}
	for (off_t index = from / PAGE_BYTES; index * PAGE_BYTES < to; index++) {
		struct page *page = NULL;
		if ((inode->page_count >= inode->page_slots && !grow(inode)) || (!*place_of(inode, index) && !(page = calloc(1, sizeof *page)))) {
			forget(inode);
			return;
		}
		if (!page) {
			(*place_of(inode, index))->cut_off |= cut_off;
			continue;
		}
		if (pread(fd, page->bytes, PAGE_BYTES, index * PAGE_BYTES) < 0) {
			complain("cannot read the data to be overwritten");
			free(page);
			forget(inode);
			return;
		}
		page->index = index;
		page->cut_off = cut_off;
		*place_of(inode, index) = page;
		inode->page_count++;
		kept_pages++;
	}
}

void remember_data(struct inode *inode, int fd, off_t from, off_t to)
{
	if (begin(inode, fd))
		keep_pages(inode, fd, from, to, false);
}

void remember_truncation(struct inode *inode, int fd, off_t size)
{
	if (!begin(inode, fd))
		return;
	inode->truncated |= size < inode->synced_size;
	if (size < inode->least_size)
		inode->least_size = size;
	if (size == 0)
		inode->awaits_commit = false;
	keep_pages(inode, fd, size, inode->synced_size, true);
}

void data_is_durable(struct inode *inode)
{
	lock_data(inode);
	forget(inode);
	unlock_data(inode);
}

/* With the lock. A cut no longer restores the pages that begin in this range. */
static void drop_pages(struct inode *inode, off_t from, off_t to)
{
	for (off_t index = (from + PAGE_BYTES - 1) / PAGE_BYTES; index * PAGE_BYTES < to && inode->page_count; index++) {
		struct page **place = place_of(inode, index), *page = *place;
		if (page) {
			*place = page->next;
			free(page);
			inode->page_count--;
			kept_pages--;
		}
	}
}

/* With the lock. A cut restores zeros from here to the end of the kept pages that overlap this range. */
static void blank_pages(struct inode *inode, off_t from, off_t to)
{
	for (off_t index = from / PAGE_BYTES; index * PAGE_BYTES < to && inode->page_count; index++) {
		struct page *page = *place_of(inode, index);
		off_t start = index == from / PAGE_BYTES ? from % PAGE_BYTES : 0;
		if (page) {
			memset(page->bytes + start, 0, PAGE_BYTES - start);
			page->cut_off = false;
		}
	}
}

/* With the lock. The pages of the range become durable, with the size that they need and with earlier truncations. */
static void write_out_range(struct inode *inode, off_t from, off_t to)
{
	struct stat now;
	if (!inode->unsynced || fstat(inode->data_fd, &now))
		return;
	from -= from % PAGE_BYTES;
	to = (to + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
	if (to > now.st_size)
		to = now.st_size;
	off_t old_end = inode->least_size;
	drop_pages(inode, old_end, inode->synced_size);
	inode->truncated = false;
	inode->synced_size = inode->least_size = to > old_end ? to : old_end;
	keep_pages(inode, inode->data_fd, old_end, from, false); /* unsynced appends before the range become a hole */
	blank_pages(inode, old_end, inode->synced_size);
	drop_pages(inode, from, to);
	if (inode->page_count == 0 && inode->synced_size == now.st_size)
		forget(inode);
}

void range_is_durable(struct inode *inode, off_t from, off_t to)
{
	lock_data(inode);
	write_out_range(inode, from, to);
	unlock_data(inode);
}

void start_writeback(struct inode *inode)
{
	struct stat now;
	lock_data(inode);
	if (inode->unsynced && fstat(inode->data_fd, &now) == 0) {
		inode->closed_size = now.st_size;
		inode->awaits_commit = true;
	}
	unlock_data(inode);
}

/* A journal commit, for the files in writeback that were changed before this time. */
void commit_writeback(int64_t before_ns)
{
	for (;;) {
		pthread_mutex_lock(&list_lock);
		struct inode *inode = oldest;
		while (inode && !(inode->awaits_commit && inode->unsynced_since_ns < before_ns))
			inode = inode->newer;
		if (inode)
			hold(inode);
		pthread_mutex_unlock(&list_lock);
		if (!inode)
			return;
		lock_data(inode);
		if (atomic_exchange(&inode->awaits_commit, false))
			write_out_range(inode, 0, inode->closed_size);
		unlock_data(inode);
		release(inode, 1);
	}
}

/* Makes the file durable that is unsynced for longest, if that began before; whether there was one. */
static bool write_out_oldest(int64_t before_ns)
{
	pthread_mutex_lock(&list_lock);
	struct inode *inode = oldest;
	if (inode && inode->unsynced_since_ns >= before_ns)
		inode = NULL;
	if (inode)
		hold(inode);
	pthread_mutex_unlock(&list_lock);
	if (!inode)
		return false;
	data_is_durable(inode);
	release(inode, 1);
	return true;
}

void old_data_is_durable(int64_t before_ns)
{
	while (write_out_oldest(before_ns))
		;
}

void make_room_for_data(void)
{
	while (kept_pages > MAX_KEPT_PAGES && write_out_oldest(INT64_MAX))
		;
}

/* The same for the same seed, file and page (the finalizer of splitmix64). */
static uint64_t chance(unsigned seed, unsigned serial, uint64_t index)
{
	uint64_t x = ((uint64_t)seed << 32 | serial) * 0x9e3779b97f4a7c15u + index;
	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9u;
	x = (x ^ x >> 27) * 0x94d049bb133111ebu;
	return x ^ x >> 31;
}

static off_t size_after_cut(struct inode *inode, off_t size, unsigned seed, bool torn)
{
	off_t synced = inode->synced_size;
	if (!torn || size <= synced || inode->truncated)
		return synced;
	off_t first = synced / PAGE_BYTES, pages = (size + PAGE_BYTES - 1) / PAGE_BYTES - first;
	off_t kept = chance(seed, inode->serial, UINT64_MAX) % (pages + 1);
	if (kept == 0)
		return synced;
	return kept == pages ? size : (first + kept) * PAGE_BYTES;
}

void add_path(char paths[PATHS_HEX_BYTES], int fd)
{
	char link[32], path[PATH_MAX], hex[2 * PATH_MAX + 1];
	snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
	ssize_t length = readlink(link, path, sizeof path - 1);
	if (length <= 0 || strlen(paths) + 2 * (length + 1) >= PATHS_HEX_BYTES)
		return;
	path[length] = 0;
	for (ssize_t at = 0; at <= length; at++)
		snprintf(hex + 2 * at, 3, "%02x", (unsigned char)path[at]);
	if (!strstr(paths, hex))
		strcat(paths, hex);
}

void undo_data(struct lost *lost, unsigned seed, bool torn)
{
	for (struct inode *inode = oldest; inode; inode = inode->newer) {
		struct stat now;
		int fd = inode->data_fd;
		if (fstat(fd, &now) || now.st_nlink == 0)
			continue;
		long pages = 0;
		off_t size = size_after_cut(inode, now.st_size, seed, torn);
		if (size != now.st_size && ftruncate(fd, size)) {
			complain("cannot restore a size");
			lost->failed = true;
		}
		for (size_t slot = 0; slot < inode->page_slots; slot++) {
			for (struct page *page = inode->pages[slot]; page; page = page->next) {
				off_t start = page->index * PAGE_BYTES, length = inode->synced_size - start;
				if (length > PAGE_BYTES)
					length = PAGE_BYTES;
				bool grew = size > inode->synced_size && length < PAGE_BYTES; /* a page survives as a whole */
				if (torn && !page->cut_off && (grew || chance(seed, inode->serial, page->index) & 1))
					continue;
				if (pwrite(fd, page->bytes, length, start) != length) {
					complain("cannot restore a page");
					lost->failed = true;
				}
				pages++;
			}
		}
		if (pages == 0 && size == now.st_size)
			continue;
		lost->files++;
		add_path(lost->paths, fd);
		lost->pages += pages;
		lost->bytes += now.st_size > size ? now.st_size - size : 0;
		if (inode->unsynced_since_ns < lost->oldest_ns)
			lost->oldest_ns = inode->unsynced_since_ns;
	}
}
