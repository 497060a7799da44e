/* swarmproof-disk DIRECTORY journal|strict SECONDS SUPERVISOR
 * swarmproof-disk DIRECTORY clear
 *
 * Mounts itself over DIRECTORY, or only unmounts what a killed one has left there. What is not synced becomes durable
 * by itself after SECONDS, as kernels see to. SUPERVISOR is the pid of who started it. Its standard output is a socket
 * to the supervisor: it says {"mounted": true} there and takes orders, one a line, each answered with a line of JSON.
 * When the socket closes it unmounts and ends.
 *
 *     slow MILLISECONDS   a sync takes so much longer        full 0|1     no file can grow (ENOSPC)
 *     hit                 the files of refused or slowed calls   forget    begin that list again
 *     counts              what was done and refused so far   failing 0|1  every read, write and sync fails (EIO)
 *     cut SEED TORN       undo what is not synced, and mount again
 *     unmount
 */
#include "disk.h"

#include <fcntl.h>
#include <mntent.h>
#include <signal.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define NAME "swarmproof-disk"
#define ORDER_BYTES 256
#define BUSY_FOR_S 2 /* a program that was killed may still be closing its files */
#define TRY_AGAIN_US 5000
#define JOURNAL_COMMITS_AFTER_S 5 /* ext4's interval */
#define LOOK_AROUND_US 200000
#define IDLE_THREADS 10

bool strict_names;
atomic_int slow_ms;
atomic_bool full, failing;
atomic_long writes, syncs, refused, slowed, unsynced;
static char hit_paths[PATHS_HEX_BYTES];
static pthread_mutex_t hit_lock = PTHREAD_MUTEX_INITIALIZER;

void count_hit(atomic_long *counter, int fd)
{
	pthread_mutex_lock(&hit_lock);
	add_path(hit_paths, fd);
	pthread_mutex_unlock(&hit_lock);
	++*counter;
}
pthread_rwlock_t gate = PTHREAD_RWLOCK_INITIALIZER;

static struct fuse_session *session;
static char **arguments, *mount_point;
static double durable_after_s, names_durable_after_s;
static atomic_bool ordered_to_end, served_all;
extern char **environ;

int64_t now_ns(void)
{
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * NANOSECONDS + now.tv_nsec;
}

void complain(const char *what)
{
	fprintf(stderr, "%s: %s\n", what, strerror(errno));
}

static void say(const char *format, ...)
{
	va_list values;
	va_start(values, format);
	vprintf(format, values);
	va_end(values);
	fflush(stdout);
}

static bool run(char **command, const posix_spawn_file_actions_t *files)
{
	pid_t child;
	int status = 1;
	if (posix_spawnp(&child, command[0], files, NULL, command, environ))
		return false;
	while (waitpid(child, &status, 0) < 0 && errno == EINTR)
		;
	return status == 0;
}

static bool unmount(bool lazily)
{
	if (umount2(mount_point, lazily ? MNT_DETACH : 0) == 0)
		return true;
	if (errno != EPERM)
		return errno == EINVAL; /* somebody has done so before */
	char *command[] = {"fusermount3", "-u", "-q", lazily ? "-z" : "-q", "--", mount_point, NULL};
	return run(command, NULL);
}

/* While it is served: the kernel hands over what programs wrote through memory maps. False when one still uses it. */
static bool take_down(void)
{
	int64_t until_ns = now_ns() + BUSY_FOR_S * NANOSECONDS;
	ordered_to_end = true;
	slow_ms = 0;
	full = failing = false;
	while (!unmount(false)) {
		if (now_ns() > until_ns) {
			unmount(true);
			return false;
		}
		usleep(TRY_AGAIN_US);
	}
	return true;
}

static void cut(unsigned seed, bool torn)
{
	struct lost lost = {.oldest_ns = INT64_MAX};
	int64_t at_ns = now_ns();
	take_down();
	pthread_rwlock_wrlock(&gate);
	undo_names(&lost);
	undo_data(&lost, seed, torn);
	if (torn && !lost.files && !lost.names) /* all of it is there by chance, as if the power had not failed */
		undo_data(&lost, seed, false);
	double oldest_s = lost.oldest_ns < at_ns ? (double)(at_ns - lost.oldest_ns) / NANOSECONDS : 0.0;
	say("{\"files\": %ld, \"bytes\": %ld, \"pages\": %ld, \"names\": %ld, \"oldest_s\": %.6f, \"failed\": %s, \"paths\": \"%s\"}\n",
	    lost.files, lost.bytes, lost.pages, lost.names, oldest_s, lost.failed ? "true" : "false", lost.paths);
	if (lost.failed)
		_exit(EXIT_FAILURE);
	execv("/proc/self/exe", arguments); /* as a machine that starts again: nothing is remembered */
	complain("cannot start again");
	_exit(EXIT_FAILURE);
}

/* Whether there are more orders to come. */
static bool obey(const char *order)
{
	unsigned seed;
	int number;
	if (sscanf(order, "cut %u %d", &seed, &number) == 2)
		cut(seed, number);
	if (strcmp(order, "unmount\n") == 0)
		return false;
	if (sscanf(order, "slow %d", &number) == 1)
		slow_ms = number;
	else if (sscanf(order, "full %d", &number) == 1)
		full = number;
	else if (sscanf(order, "failing %d", &number) == 1)
		failing = number;
	else if (strcmp(order, "hit\n") == 0 || strcmp(order, "forget\n") == 0) {
		pthread_mutex_lock(&hit_lock);
		if (order[0] == 'f')
			hit_paths[0] = 0;
		say("{\"paths\": \"%s\"}\n", hit_paths);
		pthread_mutex_unlock(&hit_lock);
		return true;
	} else if (strcmp(order, "counts\n") != 0)
		say("{\"unknown\": true}\n");
	say("{\"writes\": %ld, \"syncs\": %ld, \"refused\": %ld, \"slowed\": %ld, \"unsynced\": %ld}\n", writes, syncs,
	    refused, slowed, unsynced);
	return true;
}

/* The source of a mount is our name with the supervisor's pid. */
static bool read_source(const struct mntent *mount, int *supervisor)
{
	return sscanf(mount->mnt_fsname, NAME "-%d", supervisor) == 1;
}

static bool is_mounted(void)
{
	bool found = false;
	int supervisor;
	FILE *mounts = setmntent("/proc/self/mounts", "r");
	for (struct mntent *mount; mounts && (mount = getmntent(mounts));)
		if (strcmp(mount->mnt_dir, mount_point) == 0)
			found = read_source(mount, &supervisor); /* the last one covers those before */
	if (mounts)
		endmntent(mounts);
	return found;
}

/* The mount of a process that was killed stays, and answers nothing. */
static bool is_dead(const char *place)
{
	struct statvfs found; /* attributes would come from the kernel's cache */
	return statvfs(place, &found) && errno == ENOTCONN;
}

static bool clear(bool also_living)
{
	while (is_mounted()) {
		if (!also_living && !is_dead(mount_point)) {
			fprintf(stderr, "another run uses %s\n", mount_point);
			return false;
		}
		if (!unmount(true)) {
			complain("cannot unmount the disk of an earlier run");
			return false;
		}
	}
	return true;
}

/* Wherever a run was killed with everything that could have cleaned up after it. */
static void clear_abandoned(void)
{
	posix_spawn_file_actions_t quiet; /* errors about other mounts would be reported as errors of this one */
	posix_spawn_file_actions_init(&quiet);
	posix_spawn_file_actions_addopen(&quiet, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
	int supervisor;
	FILE *mounts = setmntent("/proc/self/mounts", "r");
	for (struct mntent *mount; mounts && (mount = getmntent(mounts));) {
		char *command[] = {"/proc/self/exe", mount->mnt_dir, "clear", NULL};
		if (read_source(mount, &supervisor) && kill(supervisor, 0) && errno == ESRCH && is_dead(mount->mnt_dir))
			run(command, &quiet);
	}
	posix_spawn_file_actions_destroy(&quiet);
	if (mounts)
		endmntent(mounts);
}

static void leave_nothing(void)
{
	names_are_durable(NULL);
	close_graveyard();
}

static void *take_orders(void *nothing)
{
	char order[ORDER_BYTES];
	FILE *orders = fdopen(fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0), "r");
	while (orders && fgets(order, sizeof order, orders) && obey(order))
		;
	int64_t until_ns = now_ns() + (take_down() ? BUSY_FOR_S * NANOSECONDS : 0);
	while (!served_all && now_ns() < until_ns)
		usleep(TRY_AGAIN_US);
	if (!served_all) { /* requests may come for ever, also where another mount namespace has a copy of the mount */
		leave_nothing();
		_exit(EXIT_SUCCESS);
	}
	return nothing;
}

/* What a kernel writes out by itself after a while. */
static void *write_out(void *nothing)
{
	for (;;) {
		usleep(LOOK_AROUND_US);
		old_data_is_durable(now_ns() - (int64_t)(durable_after_s * NANOSECONDS));
		commit_writeback(now_ns() - (int64_t)(names_durable_after_s * NANOSECONDS));
		old_names_are_durable(now_ns() - (int64_t)(names_durable_after_s * NANOSECONDS));
	}
	return nothing;
}

static void set_up(void *nothing, struct fuse_conn_info *connection)
{
	(void)nothing;
	connection->want &= ~(FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_AUTO_INVAL_DATA); /* truncations are told apart */
}

static bool mount_session(void)
{
	struct fuse_lowlevel_ops requests = {.init = set_up};
	struct fuse_args options = FUSE_ARGS_INIT(0, NULL);
	char source[64];
	snprintf(source, sizeof source, "-ofsname=" NAME "-%d", atoi(arguments[4]));
	fuse_opt_add_arg(&options, arguments[0]);
	fuse_opt_add_arg(&options, source);
	fuse_opt_add_arg(&options, "-odefault_permissions");
	if (geteuid() == 0)
		fuse_opt_add_arg(&options, "-oallow_other"); /* stores run as users of their own */
	add_file_requests(&requests);
	add_folder_requests(&requests);
	session = fuse_session_new(&options, &requests, sizeof requests, NULL);
	return session && fuse_set_signal_handlers(session) == 0 && fuse_session_mount(session, mount_point) == 0;
}

int main(int count, char **words)
{
	bool only_clear = count == 3 && strcmp(words[2], "clear") == 0;
	strict_names = count == 5 && strcmp(words[2], "strict") == 0;
	if (!only_clear && !strict_names && (count != 5 || strcmp(words[2], "journal"))) {
		fprintf(stderr, "usage: " NAME " DIRECTORY journal|strict SECONDS SUPERVISOR, or " NAME " DIRECTORY clear\n");
		return EXIT_FAILURE;
	}
	if (!only_clear)
		durable_after_s = names_durable_after_s = atof(words[3]);
	if (!strict_names && names_durable_after_s > JOURNAL_COMMITS_AFTER_S)
		names_durable_after_s = JOURNAL_COMMITS_AFTER_S;
	arguments = words;
	mount_point = words[1];
	umask(0); /* the kernel has applied that of the program */
	signal(SIGPIPE, SIG_IGN);
	struct rlimit files; /* one for each file that the kernel knows */
	if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
		files.rlim_cur = files.rlim_max;
		setrlimit(RLIMIT_NOFILE, &files);
	}
	if (!only_clear)
		clear_abandoned();
	if (!clear(only_clear))
		return EXIT_FAILURE;
	root.fd = open(mount_point, O_PATH | O_DIRECTORY | O_CLOEXEC); /* what lies below the mount */
	if (root.fd < 0 || open_graveyard() < 0) {
		complain(mount_point);
		return EXIT_FAILURE;
	}
	if (only_clear) {
		close_graveyard();
		return EXIT_SUCCESS;
	}
	if (!mount_session()) {
		close_graveyard();
		return EXIT_FAILURE;
	}
	fcntl(fuse_session_fd(session), F_SETFD, FD_CLOEXEC);
	pthread_t orders, writer;
	if (pthread_create(&orders, NULL, take_orders, NULL) || pthread_create(&writer, NULL, write_out, NULL)) {
		complain("cannot start a thread");
		fuse_session_unmount(session);
		return EXIT_FAILURE;
	}
	say("{\"mounted\": true}\n");
	struct fuse_loop_config threads = {.max_idle_threads = IDLE_THREADS};
	fuse_session_loop_mt(session, &threads);
	served_all = true;
	if (ordered_to_end)
		pthread_join(orders, NULL);
	else
		fuse_session_unmount(session); /* a signal */
	leave_nothing();
	return EXIT_SUCCESS;
}
