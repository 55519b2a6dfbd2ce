/*
 * A stand-in for the driver sev-guest, below the kernel's real configfs-tsm. A program of the guest
 * (stand-ins.ts) makes each report. .ci/install-podvm compiles this file without Kbuild, whose
 * programs need a newer glibc, so the file has the module's record too.
 */
#include <linux/kernel_read_file.h>
#include <linux/module.h>
#include <linux/tsm.h>
#include <linux/umh.h>

static int read_blob(const char *path, u8 **blob, size_t *length)
{
	ssize_t size = kernel_read_file_from_path(path, 0, (void **)blob, TSM_OUTBLOB_MAX, NULL, READING_UNKNOWN);

	if (size < 0)
		return -EIO;
	*length = size;
	return 0;
}

static int make_report(struct tsm_report *report, void *unused)
{
	char hex[2 * TSM_INBLOB_MAX + 1] = {};
	char *argv[] = { "/usr/local/bin/make-report", hex, NULL };
	char *envp[] = { NULL };

	if (report->desc.inblob_len != TSM_INBLOB_MAX)
		return -EINVAL;
	bin2hex(hex, report->desc.inblob, TSM_INBLOB_MAX);
	if (call_usermodehelper(argv[0], argv, envp, UMH_WAIT_PROC))
		return -EIO;
	return read_blob("/run/test/outblob", &report->outblob, &report->outblob_len) ?:
	       read_blob("/run/test/auxblob", &report->auxblob, &report->auxblob_len);
}

static const struct tsm_ops ops = { .name = "sev_guest", .report_new = make_report };

static int start(void)
{
	return tsm_register(&ops, NULL);
}

struct module __this_module __section(".gnu.linkonce.this_module") = { .name = "sev_guest", .init = start };
MODULE_LICENSE("Dual MIT/GPL");
