#!/usr/bin/env python3
"""The package in build/package on bare machines, and the commands of the manual as printed.

Needs root, the Debian archive and minutes: scripts/test --package runs it, ctest does not.
CAIRN_OLD_PACKAGE names the .deb of an earlier release, to test the upgrade from it.
"""

import os
import re
import shutil
import time

from harness import mounts
from harness.case import REPOSITORY, Case, main
from harness.pages import all_blocks, blocks, commands_of_alerts, script_of, ten_commands
from machines import Machine, bare_root, switch

[PACKAGE] = (REPOSITORY / "build/package").glob("*.deb")
INSTALL = "apt-get -qy install ./cairn_*.deb"
UPGRADE = "dpkg -i cairn_*.deb"  # the same version takes the same steps as a newer one
PID = "systemctl show --value -p MainPID cairn"
HAS_RECORD = "cairn --retry 90 read | grep ada"


class Machines(Case):
    @classmethod
    def setUpClass(cls):
        cls.bare = bare_root(PACKAGE)

    def setUp(self):
        super().setUp()
        self.enterContext(switch())

    def boot(self, number, *flags, bare=None):
        machine = self.enterContext(Machine(self.dir, number)).boot(bare or self.bare, *flags)
        shutil.copy(PACKAGE, machine.home)
        return machine

    def timed(self, what, machine, script):
        begun = time.monotonic()
        said = machine.run(script)
        self.note(f"{what}: {time.monotonic() - begun:.1f} s")
        return said

    def test_install_upgrade_remove_purge(self):
        self.install_upgrade_remove_purge(self.boot(1))

    def test_the_same_on_debian_13(self):
        machine = self.boot(1, bare=bare_root(PACKAGE, "trixie"))
        self.assertRegex(machine.run("cat /etc/debian_version"), r"^13\.")
        self.install_upgrade_remove_purge(machine)

    def test_an_upgrade_from_an_earlier_release(self):
        old = os.environ.get("CAIRN_OLD_PACKAGE") or self.skipTest("CAIRN_OLD_PACKAGE is not set")
        machine = self.boot(1, bare=bare_root(old))
        shutil.copy(old, machine.home / "old.deb")
        machine.run("apt-get -qy install ./old.deb; echo 'zone = \"mine\"' >> /etc/cairn/cairn.toml")
        machine.run("systemctl start cairn; echo '\"ada\"' | cairn append")
        machine.run(f"{INSTALL}; apt-get -qy autoremove; {HAS_RECORD}; grep mine /etc/cairn/cairn.toml")
        machine.run(f"grep /usr/lib/cairn/libprotobuf /proc/$({PID})/maps")

    def install_upgrade_remove_purge(self, machine):
        [install] = blocks("start/install", "The package")
        self.assertIn('"offset":0', self.timed("from the package to the first record", machine, install))
        self.assertEqual(machine.run(f"stat -c %U /proc/$({PID}) /var/lib/cairn").split(), ["cairn"] * 2)
        machine.run(f"grep '/usr/lib/.*-linux-.*/libssl' /proc/$({PID})/maps")
        machine.run(f"! nsenter --mount --target $({PID}) touch /etc/cairn/x")
        self.note(machine.run("systemd-analyze security --threshold 20 cairn").splitlines()[-1])
        self.assertEqual(machine.run("man --warnings cairnd cairnd-recover cairn cairn-doctor > /dev/null"), "")

        before = machine.run(f"echo 'zone = \"mine\"' >> /etc/cairn/cairn.toml; {PID}")
        self.timed("upgrade", machine, f"{UPGRADE}; {HAS_RECORD}")
        self.assertNotEqual(machine.run(PID), before)
        self.timed("restart", machine, f"systemctl restart cairn; {HAS_RECORD}")
        machine.run(f"kill -9 $({PID}); {HAS_RECORD}")
        machine.run("apt-get -qy remove cairn; ! curl -s localhost:8080/livez")
        machine.run(f"{INSTALL}; ! systemctl is-active cairn")
        machine.run(f"systemctl start cairn; {HAS_RECORD}; grep mine /etc/cairn/cairn.toml")
        machine.run("echo 'nonsense = 1' >> /etc/cairn/cairn.toml; ! systemctl restart cairn")
        machine.run("systemctl is-failed cairn; touch /var/backups/cairn/kept")

        machine.run("! flock /var/lib/cairn/lock dpkg --purge cairn")
        self.assertIn("/var/lib/cairn", machine.run("test -e /var/lib/cairn/meta.toml; dpkg --purge cairn"))
        machine.run("test ! -e /var/lib/cairn; test ! -e /etc/cairn; test -e /var/backups/cairn/kept")

    def test_an_upgrade_while_the_node_cannot_stop(self):
        mounts.make_ext4(self.dir / "image", 1024)
        disk = self.enterContext(mounts.loop(self.dir / "image", self.dir / "disk"))
        machine = self.boot(1, f"--bind={disk}:/var/lib/cairn")
        machine.run(f"{INSTALL}; systemctl start cairn; echo '\"ada\"' | cairn append")
        is_new = f"test /proc/$({PID})/exe -ef /usr/bin/cairnd"

        # With a signal that it ignores, the node looks as if it hangs.
        extra = "/etc/systemd/system/cairn.service.d"
        machine.run(rf"mkdir {extra}; printf '[Service]\nKillSignal=SIGWINCH\n' > {extra}/deaf.conf")
        self.assertNotIn("WARNING", self.timed("a node that hangs", machine, UPGRADE))
        machine.run(f"{HAS_RECORD}; {is_new}; rm -r {extra}")

        # Not even SIGKILL ends a process that writes to a frozen file system.
        mounts.run("fsfreeze", "--freeze", disk)
        try:
            self.assertIn("WARNING", self.timed("a disk that hangs", machine, UPGRADE))
            self.assertEqual(machine.run("dpkg --audit"), "")
        finally:
            mounts.run("fsfreeze", "--unfreeze", disk)
        machine.run(f"{HAS_RECORD}; {is_new}")

    def test_the_guides_and_runbooks(self):
        n1, n2, n3, n4, admin = map(self.boot, (1, 2, 3, 4, 9))
        ten = ten_commands()
        self.timed("ten commands", admin, "\n".join(ten))

        def run(script):
            return admin.run(f"{ten[9]}\n{script}")

        def wait_healthy():
            admin.wait(f"{ten[9]}; cairn cluster members | grep -cE 'alive +(voter|leader)' | grep 3 && cairn doctor")
        wait_healthy()
        self.assertIn('"status":401', run("curl -s --cacert certs/ca.crt https://10.0.0.2:8080/v1/streams"))
        n1.wait("cairn backup verify /var/backups/cairn")
        run("seq 1000 | cairn append --stream orders")
        self.note(run(blocks("operate/monitor", "Doctor")[0]))
        for command in commands_of_alerts():
            run(command)
        before = n3.run(PID)
        for page in ("operate/access", "runbooks/node_down", "runbooks/disk_full", "operate/certificates"):
            run("".join(blocks(page)))
            wait_healthy()
        self.assertEqual(n3.run(PID), before)
        # The old package is still there, and the old command line has no doctor.
        run("touch cairn_0.1.0_old.deb; cp /bin/false /usr/bin/cairn")
        run(*blocks("../UPGRADING", "Rolling upgrade"))
        self.assertNotEqual(n3.run(PID), before)
        run("rm cairn_0.1.0_old.deb")
        wait_healthy()
        run("\n".join([*ten[3:7], ten[8]]).replace("in 1 2 3", "in 4"))
        run("".join(blocks("operate/members", "Move to a new machine")))
        wait_healthy()
        run("cairn -s 10.0.0.4 read --stream orders --format raw | cmp - <(seq 1000)")

        n2.power_off()
        n4.power_off()
        recovery = [one for one in all_blocks("runbooks/majority_lost") if one.heading == "Recover"]
        stop, look, *rest, check = filter(None, map(script_of, recovery))
        run("".join(rest).replace("CODE", re.search(r"--confirm (\S+)", run(stop + look))[1]))
        admin.wait(f"{ten[9]}; {check.strip()} | grep leader")
        run("echo 1001 | cairn append --stream orders; cairn read --stream orders --format raw | cmp - <(seq 1001)")

        n1.wait("cairn backup verify /var/backups/cairn/2 && cairn backup verify /var/backups/cairn/1")
        n1.run("systemctl stop cairn; rm -r /var/backups/cairn/2; systemctl start cairn")  # a backup with 1001
        n1.wait("cairn backup verify /var/backups/cairn/2")
        run("scp -r 10.0.0.1:/var/backups/cairn/2 old-backups")
        n1.run("apt-get -qy purge cairn; rm -r /var/backups/cairn")
        run("\n".join(ten[4:9]).replace("in 1 2 3", "in 1"))
        run("".join(blocks("runbooks/site_lost", "Restore a backup")))
        run("cairn read --stream orders --format raw | cmp - <(seq 1001)")


if __name__ == "__main__":
    main()
