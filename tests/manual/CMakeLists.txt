# The commands of the guides and runbooks, as printed.
cairn_script_test(guides_test.py TIMEOUT 900 COST 20)
