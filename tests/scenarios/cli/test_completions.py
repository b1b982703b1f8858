"""What shells and `man` know of the commands."""

from commands import turnpike


def test_completions_and_manual_pages_know_all_commands(tmp_path):
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"]:
        script = turnpike("completions", shell).stdout
        assert "max-request-mib" in script and "drain" in script, shell
    assert turnpike("man", tmp_path / "man").returncode == 0
    pages = {page.name for page in (tmp_path / "man").iterdir()}
    assert {"turnpike.1", "turnpike-serve.1", "turnpike-cluster-drain.1"} <= pages
    assert "turnpike-function-process.1" not in pages
    assert "max\\-request\\-mib" in (tmp_path / "man/turnpike-serve.1").read_text()
