"""What a System meets. Every public function of these modules is an entry: it gets a settled System, and leaves one that will settle."""
import inspect

from . import archive, faults, keys, maintenance, partial, recovery

ENTRIES = {name: function for module in (faults, partial, maintenance, keys, archive, recovery) for name, function in vars(module).items()
           if inspect.isfunction(function) and function.__module__ == module.__name__ and not name.startswith("_")}
