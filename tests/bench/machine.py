"""What /proc says of processes and of this machine."""

import os
import platform
import time

TICKS = os.sysconf("SC_CLK_TCK")


def _stat(pid):
    """The fields of /proc/PID/stat from the state on; None when it is gone."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as file:
            return file.read().rpartition(b")")[2].split()
    except OSError:
        return None


def session_pids(leaders):
    """All processes of the sessions that these processes lead."""
    wanted, found = set(leaders), []
    for name in os.listdir("/proc"):
        fields = _stat(name) if name.isdigit() else None
        if fields and int(fields[3]) in wanted:
            found.append(int(name))
    return found


def cpu_seconds(pids):
    """User and system time of these processes. From their CPU clocks, which
    count ns; /proc counts ticks of 10 ms, too coarse for what is short. The
    clock of another process is ~pid << 3 | 2 (clock_getcpuclockid in libc)."""
    total = 0.0
    for pid in pids:
        try:
            total += time.clock_gettime(~pid << 3 | 2)
        except OSError:
            pass  # it has ended
    return total


def busy_seconds():
    """Time in which some core did something, since boot."""
    with open("/proc/stat", encoding="ascii") as file:
        user, nice, system, _idle, _iowait, irq, softirq, steal = map(
            int, file.readline().split()[1:9])
    return (user + nice + system + irq + softirq + steal) / TICKS


def pss_kib(pids):
    """Memory, what is shared counted in parts."""
    total = 0
    for pid in pids:
        try:
            with open(f"/proc/{pid}/smaps_rollup", encoding="ascii") as file:
                total += sum(int(line.split()[1]) for line in file if line.startswith("Pss:"))
        except OSError:
            pass
    return total


def resident_mib(pid):
    return round(int(_first(f"/proc/{pid}/status", "VmRSS:").split()[0]) / 1024, 1)


def peak_mib(pid):
    return round(int(_first(f"/proc/{pid}/status", "VmHWM:").split()[0]) / 1024, 1)


def _first(path, start):
    try:
        with open(path, encoding="utf-8") as file:
            for line in file:
                if line.startswith(start):
                    return line.partition(":")[2].strip()
    except OSError:
        pass
    return "unknown"


def facts():
    return {
        "cpu": _first("/proc/cpuinfo", "model name"),
        "cores": len(os.sched_getaffinity(0)),
        "memory": _first("/proc/meminfo", "MemTotal"),
        "kernel": platform.release(),
        "load_before": round(os.getloadavg()[0], 2),
    }
