"""Define the stages of ``make test``, of ``make ci``, and of each story."""

from dataclasses import replace

from helpers.playbooks import ROOT, TREE
from stages.running import Command, Stage

_COLLECTION = TREE / "ansible_collections" / "kubeblocks" / "multicluster"
_PLUGINS = "ansible_collections.kubeblocks.multicluster.plugins"
# Linux shares the processors between sessions, and each worker of Ansible has its own. Dozens of members in one session
# need a larger part for their heartbeats. Linters have no deadlines, and take what the others leave.
_MEMBERS_NICE, _TESTS_NICE, _BACKGROUND_NICE = -7, -2, 10

STORIES = sorted({path.parent.name for path in ROOT.glob("tests/stories/*/test_*.py")})
# These stories run last. A lab that starts beside them takes the processors until their members miss deadlines.
STORIES_OF_PROCESSES = ("etcd", "postgresql_data", "postgresql_elections")
_IN_RANDOM_ORDER = ("api", *STORIES_OF_PROCESSES)
SOLITARY_STORIES = (
    "lab",  # It checks that a lab leaves nothing on the whole machine.
    "many_databases",  # Its sixty Pods take both processors.
    "night",  # Its playbooks keep their default timeouts, which a second PostgreSQL on two processors can exceed.
    "postgresql_backups",  # A restore runs a second PostgreSQL, and the members of another lab then miss deadlines.
    "postgresql_versions",  # Two PostgreSQL databases with their proxies and two etcd clusters take both processors.
)


def _make_tests(name: str, folder: str, *options: str, nice: int = _TESTS_NICE) -> Stage:
    return Stage(name, [Command(["pytest", f"tests/{folder}", *options])], nice)


def make_story(name: str) -> Stage:
    """Return the stage that runs the tests of the named folder in tests/stories.

    Only some stories run in a random order. Tests with Pods keep their order, which saves installations.
    """
    return _make_tests(name, f"stories/{name}", *(["--random-order"] if name in _IN_RANDOM_ORDER else []))


def make_build(*options: str) -> Stage:
    """Return the stage that runs ``lab build`` with these options.

    The build is a stage of its own, because the time limits of the tests leave no room for it.
    """
    return Stage("build", [Command(["lab", "build", *options])])


_CHECKS_OF_PYTHON = [
    Command(["ruff", "check", "."]),
    Command(["ruff", "format", "--check", "."]),
    Command(["mypy", "lab", "bench", "demo", "publish", "tests"]),
    Command(["mypy", "--config-file", str(ROOT / "pyproject.toml"), "-p", _PLUGINS], TREE),
]
_SCRIPTS = [path for folder in ("bench", "demo", "lab", "tests") for path in ROOT.glob(f"{folder}/**/*.sh")]
_OTHER_CHECKS = [
    Command(["yamllint", "--strict", "."]),
    Command(["go", "run", "github.com/rhysd/actionlint/cmd/actionlint@v1.7.12"]),
    *(Command(["bash", "-n", str(script)]) for script in [*_SCRIPTS, ROOT / ".ci" / "run"]),
    Command(["ansible-lint", "--offline", "--profile", "production"], _COLLECTION),
    Command(["reuse", "lint", "--lines"]),
    Command(["antsibull-changelog", "lint"]),
    Command(["antsibull-docs", "lint-collection-docs", "--plugin-docs", "--skip-rstcheck", str(_COLLECTION)]),
]

# The first half of make test needs neither root nor the build, and runs beside the build.
TEST_OF_CODE = [
    Stage("lint", _CHECKS_OF_PYTHON),
    _make_tests("unit", "unit", "--random-order", "--numprocesses=2"),
]
_QUICK, _NOT_QUICK = ("--random-order", "-m", "quick"), ("--random-order", "-m", "not quick")
TEST_OF_PROGRAMS = [
    _make_tests("postgresql", "postgresql", *_QUICK, nice=_MEMBERS_NICE),
    _make_tests("etcd", "etcd", *_QUICK, "--numprocesses=2", nice=_MEMBERS_NICE),
    _make_tests("api", "integration", *_QUICK),
]

# The stages with _MEMBERS_NICE come after those with Pods. Beside one of them on a slow machine, the Pods of a lab
# answer so late that failback refuses again and again.
CI = [
    _make_tests("life", "e2e/life", "--exitfirst"),
    _make_tests("faults", "e2e/faults", "--exitfirst"),
    # This stage tests nothing dangerous, so it may be left out. The minutes are what this stage and all later stages
    # take on a slow machine.
    replace(_make_tests("molecule", "e2e/roles"), minutes_needed=50),
    _make_tests("api", "integration", *_NOT_QUICK),
    _make_tests("etcd", "etcd", *_NOT_QUICK, "--numprocesses=4", nice=_MEMBERS_NICE),
    _make_tests("postgresql", "postgresql", *_NOT_QUICK, "--numprocesses=2", "--dist=loadgroup", nice=_MEMBERS_NICE),
    Stage("lint", _OTHER_CHECKS, _BACKGROUND_NICE, in_background=True),
    Stage("sanity", [Command(["bash", "tests/sanity.sh"])], _BACKGROUND_NICE, in_background=True),
]
