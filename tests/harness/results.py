"""The streams in which deliveries store the results of their functions."""
import re


def result_streams(cluster):
    return set(re.findall(r"_weir_results_\w+", cluster.run("weirctl", "stream", "list", "--all").stdout))


def lose_results(cluster):
    """While no worker runs. The next one has to call the functions again."""
    for name in result_streams(cluster):
        cluster.run("weirctl", "stream", "delete", name, check=False)  # a worker may have begun to
