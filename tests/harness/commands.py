"""Mixins for test cases that run `cairn`, and check its exit code."""

from .node import cairn


class RunsCairn:
    """The commands go to `self.node`."""

    def cairn(self, *words, code=0, **options):
        done = cairn("--server", self.node.url, *words, **options)
        self.assertEqual(done.returncode, code, done)
        return done


class ReadsStderr:
    """For a BackupCase. Both methods return what the command prints on standard error."""

    def said(self, *words, code=0):
        return self.cairn(*words, code=code).stderr.decode()

    def restore(self, *flags, code=0):
        return self.said("restore", self.target, *flags, code=code)
